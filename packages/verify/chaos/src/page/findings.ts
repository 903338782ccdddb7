// The sentences that the terminal and the HTML page share.
import { countText, pluralize } from '@millrace/base'
import type { Totals } from '@millrace/history-checker'
import type { ChaosReport, Settings, System } from '../types.ts'

/** The settings that tell nodes apart, or connect them. They are only in the JSON report. */
const WIRING =
  /listener|^(?:node|broker)\.id$|^process\.roles$|^controller\.quorum\.(?:voters|bootstrap\.servers)$|log\.dirs?$|^millrace\.version$/

/** Summarises in one sentence what the run found. */
export function describeVerdict(report: ChaosReport): string {
  const { violations, history, faults, verdict, totals, transactionTotals } = report
  const observed = faults.filter((fault) => fault.observed !== null && fault.cause !== 'unknown').length
  const scope = `in ${pluralize(history.length, 'operation')} under ${pluralize(observed, 'fault')}`
  if (verdict === 'inconclusive') return 'Inconclusive: this run does not show that the cluster is safe'
  if (verdict === 'passed') return `Passed: no violation ${scope}`
  const counts = describeTotals(report)
  if (counts === null) return `Failed: ${pluralize(violations.length, 'violation')} ${scope}`
  const isIntact = [totals, transactionTotals].every((each) => !each || each.lost + each.doubled + each.reordered === 0)
  return `Failed: ${counts}${isIntact ? `, but ${pluralize(violations.length, 'other violation')}` : ''}`
}

/** Describes what happened to the records, or returns null if they were not counted. */
export function describeTotals({ totals, transactionTotals }: ChaosReport): string | null {
  if (totals === undefined) return null
  return `${totalsText(totals)}${transactionTotals === undefined ? '' : `; in transactions, ${totalsText(transactionTotals)}`}`
}

function totalsText({ acknowledged, lost, doubled, reordered, unread }: Totals): string {
  const counts = `${countText(lost)} lost${unread === 0 ? '' : ' or unreadable'}, ${countText(doubled)} doubled and ${countText(reordered)} reordered`
  const unknown = unread === 0 ? '' : `; ${countText(unread)} are in partitions that could not be read`
  return `${counts} of ${pluralize(acknowledged, 'acknowledged record')}${unknown}`
}

/** Describes the cluster under test, as pairs of a label and a text. */
export function describeSystem({ clusterId, brokers, topics }: System): readonly (readonly [string, string])[] {
  const products = new Set(brokers.map(({ product }) => product ?? 'unknown software'))
  const alike = Map.groupBy(
    topics,
    ({ replicas, settings }) => `${pluralize(replicas, 'replica')}, ${describeSettings([settings])}`,
  )
  return [
    ['system', `${[...products].join(' and ')}, cluster ID ${clusterId}`],
    ['brokers', brokers.map(({ id, address }) => `${id} at ${address}`).join(', ')],
    ['nodes', describeSettings(brokers.map(({ settings }) => settings))],
    ...[...alike].map(([text, same]) => ['topics', `${same.map(({ name }) => name).join(', ')}: ${text}`] as const),
  ]
}

/** Lists settings. If the values of a setting differ, all are shown. */
function describeSettings(all: readonly (Settings | null)[]): string {
  if (all.includes(null)) return 'settings unknown'
  const names = new Set(all.flatMap((settings) => Object.keys(settings ?? {})).filter((name) => !WIRING.test(name)))
  const values = (name: string): string =>
    [...new Set(all.map((settings) => settings?.[name] ?? 'default'))].join(' or ')
  return [...names]
    .toSorted()
    .map((name) => `${name}=${values(name)}`)
    .join(', ')
}
