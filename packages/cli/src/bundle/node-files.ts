import { pluralize } from '@millrace/base'
import type { Admin, NodeDebugReport } from '@millrace/client'
import type { BundleContents } from './contents.ts'

/**
 * The metric labels that are safe to share, because their values are only names, IDs or states. A series with any other
 * label is left out of the bundle.
 */
const LABELS: ReadonlySet<string> = new Set(
  `api broker cause class client_id cluster_name commit consumer_id directory directory_id error event follower group
  kind le limit listener major member_host minor node operation outcome partition patch phase quantile quota reason
  request scope space state status topic transaction_version type user version way`.split(/\s+/),
)
const LABEL = /(\w+)="(?:[^"\\]|\\.)*"/g

/** Adds the files of one node. Rejects only if nothing could be collected from it. */
export async function addNodeFiles(
  bundle: BundleContents,
  { nodes }: Admin,
  { id, profileMs }: { readonly id: number; readonly profileMs: number },
): Promise<void> {
  const addMetrics = async (path: string): Promise<void> => {
    const text = await bundle.attempt(path, nodes.metrics(id))
    if (text !== null) addListedMetrics(bundle, path, text)
  }
  addReport(bundle, id, await nodes.report(id))
  await addMetrics(`node-${id}/metrics.txt`)
  if (profileMs === 0) return
  const path = `node-${id}/cpu.cpuprofile`
  const profile = await bundle.attempt(path, nodes.profile(id, profileMs))
  if (profile === null) return
  bundle.files.set(path, JSON.stringify(profile))
  await addMetrics(`node-${id}/metrics-after-profile.txt`)
}

function addReport(bundle: BundleContents, id: number, { status, settings, activity, log }: NodeDebugReport): void {
  bundle.addJson(`node-${id}/status.json`, status)
  bundle.addJson(`node-${id}/settings.json`, settings)
  if (activity !== null) bundle.addJson(`node-${id}/activity.json`, activity)
  bundle.addLines(`node-${id}/log.jsonl`, log.lines)
  bundle.addLines(`node-${id}/debug-log.jsonl`, log.debugLines)
  const hidden = Object.values(settings).flatMap((layer) => Object.keys(layer).filter((name) => layer[name] === null))
  bundle.addUnlisted(`the values of these settings of node ${id}`, hidden)
  if (log.dropped === 0) return
  const what = `${pluralize(log.dropped, 'older log line')} of node ${id}`
  bundle.leftOut.push({ what, why: 'A node keeps only its recent lines.' })
}

/**
 * Adds the metric series whose labels are all allowlisted. The file starts with a timestamp, so that readers can
 * compute rates.
 */
export function addListedMetrics(bundle: BundleContents, path: string, text: string): void {
  const { listed = [], unlisted = [] } = Object.groupBy(text.trimEnd().split('\n'), (line) =>
    line.startsWith('#') || [...line.matchAll(LABEL)].every(([, name = '']) => LABELS.has(name))
      ? 'listed'
      : 'unlisted',
  )
  bundle.addLines(path, [`# Taken at ${new Date().toISOString()}`, ...listed])
  bundle.addUnlisted(
    `these metrics of ${path}`,
    unlisted.map((line) => line.slice(0, line.indexOf('{'))),
  )
}
