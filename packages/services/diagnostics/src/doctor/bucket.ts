import { listText } from '@millrace/base'
import type { Admin } from '@millrace/client'
import { parseBackupStatus, backupText, diagnoseBackups } from '../judge/backups.ts'
import { parseSamples } from '../watch/metrics-text.ts'
import { type CheckResult, orOk } from './check-result.ts'
import type { BrokerReports } from './cluster.ts'

type Advice = Omit<CheckResult, 'check'>

const UNCONFIRMED: Advice = {
  severity: 'warning',
  message: 'The cluster cannot confirm that it owns the bucket',
  fix: "Check the network and the bucket's credentials. The broker's log has the error.",
}

const ADVICE: Readonly<Record<string, Advice>> = {
  foreign: {
    severity: 'problem',
    message: 'The cluster does not own the bucket, which has the data of another cluster',
    fix: 'Continue that cluster with millrace restore in an empty cluster, or set remote.log.storage.url to an empty prefix.',
  },
  superseded: {
    severity: 'problem',
    message: 'The cluster no longer owns the bucket, because another cluster was restored from it',
    fix: 'Move the clients to the restored cluster, and stop this one.',
  },
  missing: {
    severity: 'problem',
    message: 'The configured bucket is not the one that the cluster owns',
    fix: 'Make remote.log.storage.url name the same store on all brokers: check its endpoint, or that the directory is shared.',
  },
  outdated: {
    severity: 'problem',
    message:
      'The cluster no longer owns the bucket, because its metadata is older, as after the controllers were restored from a backup',
    fix: "Stop this cluster, and run millrace restore in an empty one. The broker's log says how to give up the newer data instead.",
  },
  restoring: {
    severity: 'problem',
    message: 'The restore from the bucket has not ended',
    fix: 'Wait for it. If it was interrupted, run millrace restore again.',
  },
}

/**
 * Reports brokers that upload nothing because they have not confirmed that the cluster owns the tiered storage bucket.
 * Returns nothing if the cluster has no bucket.
 */
export function checkBucket({ settings, metrics }: BrokerReports): readonly CheckResult[] {
  const states = new Map<number, string>()
  // A user who may not describe the settings may still be able to read the metrics.
  for (const [id, text] of metrics ?? [])
    for (const { labels, value } of parseSamples(text, 'millrace_tiered_ownership'))
      if (value === 1 && labels.length === 1) states.set(id, labels[0] as string)
  for (const [id, entries] of settings ?? [])
    for (const { name, value } of entries)
      if (name === 'remote.log.owner.status' && value !== null) states.set(id, value)
  if (states.size === 0) return []
  const found = [...Map.groupBy(states.keys(), (id) => states.get(id) as string)]
    .filter(([state]) => state !== 'owned')
    .map(([state, ids]): CheckResult => {
      const { severity, message, fix } = ADVICE[state] ?? UNCONFIRMED
      const brokers = ids.length === 1 ? `Broker ${ids[0]} uploads` : `Brokers ${listText(ids)} upload`
      return { check: 'bucket', severity, message: `${message}. ${brokers} nothing, so local logs grow.`, fix }
    })
  return orOk('bucket', found, 'The cluster owns its bucket.')
}

/** Reports the age of the newest restore point. Returns nothing if the cluster has no bucket. */
export function checkBackups(reports: BrokerReports): readonly CheckResult[] {
  const status = parseBackupStatus(reports.settings ?? new Map())
  if (status === null) return []
  const finding = diagnoseBackups(status)
  // A cluster cannot take a restore point in a bucket that it does not own.
  const isBlocked = checkBucket(reports).some(({ severity }) => severity !== 'ok')
  const unlessBlocked = (fix: string | null): string | null =>
    isBlocked ? 'Fix the problem with the bucket first.' : fix
  if (finding !== null)
    return [{ check: 'backups', severity: finding.severity, message: finding.message, fix: unlessBlocked(finding.fix) }]
  if (status.pointAt !== null) return orOk('backups', [], backupText(status))
  const fix = unlessBlocked('Wait for the first one, or run millrace backup now.')
  return [{ check: 'backups', severity: 'warning', message: backupText(status), fix }]
}

const STREAMS_TOPIC = /-(changelog|repartition|topology|topology-offsets)$/

/** Reports the internal topics of streams applications that are excluded from restore points. */
export async function checkExcludedState(admin: Admin, reports: BrokerReports): Promise<readonly CheckResult[]> {
  if (!parseBackupStatus(reports.settings ?? new Map())?.uncoveredTopics) return []
  const topics = (await admin.listTopics()).map(({ name }) => name).filter((name) => STREAMS_TOPIC.test(name))
  if (topics.length === 0) return []
  const configs = await admin.configs.describe(
    topics.map((name) => ({ type: 'topic', name })),
    { documentation: false },
  )
  const excluded = topics.filter((_, at) =>
    configs[at]?.some(({ name, value }) => name === 'backup.enable' && value === 'false'),
  )
  if (excluded.length === 0) return []
  const message = `Restore points do not cover ${listText(excluded)}, so a restore loses the state of a streams application.`
  return [{ check: 'backups', severity: 'warning', message, fix: 'Set backup.enable=true on these topics.' }]
}
