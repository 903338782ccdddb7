import { readFileSync } from 'node:fs'

interface Panel {
  readonly title: string
  readonly description: string
  readonly targets: readonly { readonly expr: string; readonly legendFormat: string }[]
}

const { panels: all } = JSON.parse(
  readFileSync(new URL('../../../../deploy/dashboard.json', import.meta.url), 'utf8'),
) as {
  readonly panels: readonly (Panel & { readonly type: string })[]
}

/** The panels of Grafana's dashboard that show something. */
export const panels: readonly Panel[] = all.filter(({ type }) => type !== 'row')

/** The query that Prometheus gets: Grafana has replaced its variables. */
export function queryOf(expr: string): string {
  return expr.replaceAll('$__rate_interval', '40s').replaceAll(/\$(job|group)/g, '.*')
}
