import { readFileSync } from 'node:fs'
import { parser } from '@prometheus-io/lezer-promql'
import { beforeAll, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { createTestCluster } from '../src/index.ts'
import { causeFailures, panels, queryOf } from './dashboard.ts'
import { eventually } from './eventually.ts'
import { parseExposition, type Sample } from './exposition.ts'
import { LONG_SESSION, retryingKafka } from './retrying-kafka.ts'

interface Rule {
  readonly alert: string
  readonly expr: string
  readonly for?: string
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: Readonly<Record<string, string>>
}

const RUNBOOKS = 'docs/operate/runbooks.md'
const readFile = (path: string): string => readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8')

const file = parse(readFile('deploy/alerts.yaml')) as {
  readonly groups: readonly { readonly name: string; readonly rules: readonly Rule[] }[]
}
const rules = file.groups.flatMap((group) => group.rules)

/** Returns the text of all syntax nodes of these types in a PromQL expression. */
function partsOf(expr: string, ...kinds: readonly string[]): string[] {
  const found: string[] = []
  parser.parse(expr).iterate({
    enter: ({ type, from, to }) => {
      if (type.isError) throw new Error(`${expr}: invalid PromQL at ${from}`)
      if (kinds.includes(type.name)) found.push(expr.slice(from, to))
    },
  })
  return found
}

const LATE_METRICS = [
  'kafka_consumergroup_group_max_lag_seconds',
  'millrace_tiered_snapshot_age_seconds',
  'millrace_scheduler_overdue_seconds',
  'millrace_retries_waiting_records',
  'nodejs_gc_duration_seconds_sum',
  // This metric appears only once the transaction coordinator has loaded. In this test, the scheduler triggers that.
  'millrace_broker_open_transactions',
]

/** Collects all metrics of a cluster in which one group has rebalanced and another has lag. */
async function scraped(): Promise<Sample[]> {
  await using cluster = await createTestCluster({
    http: true,
    tieredStorage: true,
    properties: { 'group.lag.interval.ms': '50' },
  })
  const { admin } = cluster.client
  await admin.createTopic({ name: 't', partitions: 1, configs: { 'remote.storage.enable': 'true' } })
  const producer = cluster.client.producer()
  for (let at = 0; at < 3; at++) await producer.send({ topic: 't', partition: 0, value: 'v' })
  await producer.send({ topic: 't', value: 'later', deliverAfter: '1h' })
  await causeFailures(cluster)

  const consumer = retryingKafka(cluster).consumer({ groupId: 'g', ...LONG_SESSION })
  await consumer.connect()
  await consumer.subscribe({ topic: 't' })
  const joined = new Promise<void>((resolve) => void consumer.on(consumer.events.GROUP_JOIN, () => resolve()))
  await consumer.run({ eachMessage: async () => {} })
  await joined
  await consumer.disconnect()
  // A client appears in the metrics of a budget only if it creates many groups.
  const groups = ['late', ...Array.from({ length: 50 }, (_, number) => `random-${number}`)]
  await Promise.all(groups.map((group) => admin.groups.alterOffsets(group, [{ topic: 't', partition: 0, offset: 1 }])))
  return await eventually('all metrics', async () => {
    const samples = parseExposition(await (await fetch(`${cluster.http[0]}/metrics`)).text())
    return LATE_METRICS.every((late) => samples.some(({ name }) => name === late)) ? samples : null
  })
}

/** The labels of every exported metric. */
const labels = new Map<string, Set<string>>()
/** The labels that Prometheus adds to every metric. */
const TARGET = ['job', 'instance']

beforeAll(async () => {
  for (const sample of await scraped()) labels.set(sample.name, new Set([...Object.keys(sample.labels), ...TARGET]))
  // Prometheus's own metric for whether a scrape succeeded.
  labels.set('up', new Set(TARGET))
  // Add this metric by hand, because only nodes with TLS export it. It is tested in
  // `node/server/test/security/secure-node.slow.test.ts`.
  labels.set('millrace_certificate_end_timestamp_seconds', new Set(['listener', ...TARGET]))
  // Prometheus itself generates `ALERTS`. Each of its series has the labels of the scrape target that the alert is
  // about.
  labels.set('ALERTS', new Set(['alertname', ...TARGET]))
})

it("the table of Kafka's JMX metrics names only metrics that nodes export", () => {
  const names = readFile('docs/operate/monitor.md').match(/(?<=`)(?:millrace|kafka|nodejs|process)_\w+/g) ?? []
  expect(names.length).toBeGreaterThan(20)
  expect(names.filter((name) => !labels.has(name))).toEqual([])
})

describe('the dashboard', () => {
  it('uses only metrics and labels that nodes export', () => {
    for (const { title, targets } of panels)
      for (const { expr, legendFormat } of targets) {
        const query = queryOf(expr)
        const names = partsOf(query, 'VectorSelector').map((selector) => selector.replace(/[{[].*/, ''))
        expect(names, `${title}: no metric`).not.toEqual([])
        for (const name of names) expect([...labels.keys()], `${title}: ${name}`).toContain(name)
        const known = new Set(names.flatMap((name) => [...(labels.get(name) ?? [])]))
        for (const used of partsOf(query, 'LabelName')) expect(known, `${title}: ${used}`).toContain(used)
        for (const [, used] of legendFormat.matchAll(/\{\{(\w+)\}\}/g))
          expect(known, `${title}: ${used}`).toContain(used)
      }
  })

  it('explains every panel', () => {
    expect(panels.length).toBeGreaterThan(8)
    for (const { title, description } of panels) expect(description, `${title}: description`).toMatch(/\.$/)
  })
})

describe('the alert rules', () => {
  it('use only metrics, labels and statuses that nodes export', () => {
    for (const { alert, expr, annotations } of rules) {
      const [name = '', ...others] = partsOf(expr, 'VectorSelector').map((selector) => selector.replace(/[{[].*/, ''))
      for (const used of [name, ...others]) expect([...labels.keys()], `${alert}: ${used}`).toContain(used)
      const known = labels.get(name) ?? new Set()
      const usable = new Set([name, ...others].flatMap((each) => [...(labels.get(each) ?? [])]))
      for (const matched of partsOf(expr, 'LabelName')) expect(usable, `${alert}: ${matched}`).toContain(matched)
      for (const text of Object.values(annotations))
        for (const [, used] of text.matchAll(/\$labels\.(\w+)/g)) expect(known, `${alert}: ${used}`).toContain(used)
    }
  })

  it('all have a name, an expression, a severity and a description', () => {
    expect(new Set(rules.map(({ alert }) => alert)).size).toBe(rules.length)
    for (const { alert, expr, labels, annotations, for: pause = '0s' } of rules) {
      expect(alert).toMatch(/^Millrace[A-Za-z]+$/)
      expect(partsOf(expr, 'VectorSelector')).not.toEqual([])
      expect(['warning', 'critical']).toContain(labels['severity'])
      expect(pause).toMatch(/^\d+[smh]$/)
      expect(Object.keys(annotations)).toEqual(['summary', 'description', 'runbook_url'])
    }
  })

  it('each link to their own runbook, which says what they mean, how to confirm it and what to do', () => {
    const runbooks = readFile(RUNBOOKS).split('\n### ').slice(1)
    expect(runbooks.map((text) => text.split('\n')[0] ?? '').toSorted()).toEqual(
      rules.map(({ alert }) => alert).toSorted(),
    )
    for (const text of runbooks) expect(text).toMatch(/^\w+\n\n.+\n\n- \*\*Confirm:\*\* .+\n- \*\*Fix:\*\* .+/)
    for (const { alert, annotations } of rules)
      expect(annotations['runbook_url']).toBe(`${RUNBOOKS}#${alert.toLowerCase()}`)
  })

  it('cover every problem of groups: growing lag, stopped members, lost records and repeated rebalances', () => {
    const statuses = rules.flatMap(({ expr }) => partsOf(expr, 'StringLiteral'))
    expect(statuses).toEqual(expect.arrayContaining(['"STOP"', '"STALL"']))
    const used = rules.map(({ expr }) => expr).join('\n')
    for (const name of ['group_max_lag_seconds', 'seconds_to_retention', 'rebalances_total'])
      expect(used).toContain(name)
  })
})
