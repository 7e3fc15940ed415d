import { buildAnnotationQuery } from "./annotation-query.ts";

/**
 * A Prometheus template that ends a summary with the causes of full memory, such as ": queue:mailers (list, db 0) grew by
 * 3GiB in 1 hour". It queries them, because as labels of the alert each change would restart its `for` duration.
 */
export const MEMORY_CAUSE_TEMPLATE = [
  `{{ range $index, $each := ${buildAnnotationQuery("vedette_memory_culprit_bytes")} | sortByLabel "rank" }}`,
  "{{ if $index }}, and {{ else }}; {{ end }}",
  '{{ with label "grew_in" $each }}{{ label "culprit" $each }} grew by {{ humanize1024 $each.Value }}B in {{ . }}',
  '{{ else }}{{ humanize1024 $each.Value }}B in {{ label "culprit" $each }}{{ end }}',
  "{{ end }}",
].join("");
