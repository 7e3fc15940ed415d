# The terminal recording of a failover, for VHS. scripts/screenshots.mjs plays it against a running cluster.
Output failover.gif

Set Shell bash
Set FontFamily "DejaVu Sans Mono"
Set FontSize 14
Set Width 1000
Set Height 560
Set Padding 16
Set CursorBlink false
# A low frame rate keeps the file small, and leaves CPU time for the failover that is being measured.
Set Framerate 8

Hide
Type `vedette() { node "$VEDETTE_CLI" "$@"; }; clear`
Enter
Sleep 1s
Show

Type "vedette test-failover --yes"
Sleep 1s
Enter
# Wait for the next prompt.
Wait@90s
Sleep 7s
