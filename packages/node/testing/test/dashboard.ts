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

/** The Grafana dashboard's panels, excluding row headers. */
export const panels: readonly Panel[] = all.filter(({ type }) => type !== 'row')

/** Substitutes Grafana's variables in an expression, giving the query that Prometheus would receive. */
export function queryOf(expr: string): string {
  return expr.replaceAll('$__rate_interval', '40s').replaceAll(/\$(job|group)/g, '.*')
}

/**
 * Causes a rejected write and schedules a delayed retry. The metrics for these events are not exported until the event
 * has happened once.
 */
export async function causeFailures({ client }: TestCluster): Promise<void> {
  await client.admin.createTopics([
    { name: 'small', configs: { 'max.message.bytes': '100' } },
    { name: '__retry.late' },
  ])
  const producer = client.producer({ compression: 'none' })
  await producer.send({ topic: '__retry.late', value: 'failed', deliverAfter: '1h' })
  await producer.send({ topic: 'small', value: 'x'.repeat(200) }).catch(() => undefined)
}
