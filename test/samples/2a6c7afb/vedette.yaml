name: sample
stateDir: state
redis: { port: 17380, replicas: 2 }
sentinel: { port: 17385, downAfter: 20s }
profile: cache
durability: async
security: { auth: acl }
monitoring: off
console: off
# Nothing may expire, however old the sample gets.
lostWrites: { keep: 36500d }
backup:
  archiveRetention: 36500d
  dir: store
  pointInTime: true
  recipients: [age1lauzujg34jus96d5t429s8fthyeq2em34cr49qeafva56e0lc3yq3224lp]
  identityFile: throwaway-identity.txt
