import { readFileSync } from 'node:fs'
import type { TestCluster } from '../src/index.ts'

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

/** Causes the series that appear only with their first event: a rejected write and a waiting retry. */
export async function causeFailures({ client }: TestCluster): Promise<void> {
  await client.admin.createTopics([
    { name: 'small', configs: { 'max.message.bytes': '100' } },
    { name: '__retry.late' },
  ])
  const producer = client.producer({ compression: 'none' })
  await producer.send({ topic: '__retry.late', value: 'failed', deliverAfter: '1h' })
  await producer.send({ topic: 'small', value: 'x'.repeat(200) }).catch(() => undefined)
}
