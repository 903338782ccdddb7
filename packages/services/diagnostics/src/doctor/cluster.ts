import { commandText, ErrorCode, sizeText } from '@millrace/base'
import type { BrokerDescription, ConfigEntry, Feature, LogDir, TopicMetadata } from '@millrace/client'
import { type CheckResult, orOk } from './check-result.ts'

/** Below this part of free space a disk needs attention. */
const FREE_PART = 0.15
const MAX_NAMES = 5
const MAKE_ROOM = 'Make room, or lower retention.ms or retention.bytes of large topics.'
/** The settings that differ between healthy brokers. */
const OWN_SETTINGS = [
  // Who a node is. The voters count only until controllers are added or removed.
  /^(node\.id|broker\.(id|rack)|process\.roles|controller\.quorum\.(voters|bootstrap\.servers))$/,
  // Its addresses, also by their names before Kafka 3.
  /(^|\.)listeners?$|^peer\.listener\.name$|^(advertised\.)?(host\.name|port)$/,
  // Its folders and files.
  /\.(dirs?|location|path)$|^migration\.source\.config$/,
  // What tools set on single brokers while partitions move.
  /\.throttled\.rate$|^replica\.alter\.log\.dirs\.io\.max\.bytes\.per\.second$/,
]

/** Reports brokers that do not run, and partitions without a leader or with replicas that are not in sync. */
export function checkPartitions(
  topics: readonly TopicMetadata[],
  brokers: readonly BrokerDescription[],
): readonly CheckResult[] {
  const all = topics.flatMap(({ name, partitions }) =>
    partitions.map((one) => ({ ...one, name: `${name}-${one.partition}` })),
  )
  const leaderless = all.filter(({ leader }) => leader === -1)
  const behind = all.filter(({ leader, isr, replicas }) => leader !== -1 && isr.length < replicas.length)
  const found: CheckResult[] = brokers
    .filter(({ fenced }) => fenced)
    .map(({ id }) => ({
      check: 'partitions',
      severity: 'problem',
      message: `Broker ${id} is registered, but it does not run or cannot reach the controller.`,
      fix: 'Start it, and see its log.',
    }))
  if (leaderless.length > 0)
    found.push({
      check: 'partitions',
      severity: 'problem',
      message: `${leaderless.length} partitions have no leader and cannot be written or read: ${some(leaderless)}.`,
      fix: 'Start the brokers of their replicas: millrace topic describe --unavailable-partitions lists them.',
    })
  if (behind.length > 0)
    found.push({
      check: 'partitions',
      severity: 'warning',
      message: `${behind.length} partitions have replicas that are not in sync: ${some(behind)}.`,
      fix: 'Wait until they have caught up before you stop another broker.',
    })
  return [
    ...orOk('partitions', found, `All replicas of ${all.length} partitions are in sync.`),
    ...singleReplicas(topics, brokers),
  ]
}

/** With one broker there can be no other replica. */
function singleReplicas(
  topics: readonly TopicMetadata[],
  brokers: readonly BrokerDescription[],
): readonly CheckResult[] {
  const single = topics.filter(({ partitions }) => partitions.some(({ replicas }) => replicas.length === 1))
  const [first] = single
  if (brokers.length < 2 || first === undefined) return []
  const which = single.length === 1 ? `Topic ${first.name} has` : `${single.length} topics have`
  const names = single.length === 1 ? '' : ` They are ${some(single)}.`
  return [
    {
      check: 'partitions',
      severity: 'warning',
      message: `${which} only one replica: while its broker is down the records cannot be read, and with its disk they are lost.${names}`,
      fix: `Add replicas: millrace topic alter ${commandText(first.name)} --replication-factor ${Math.min(3, brokers.length)}`,
    },
  ]
}

/** What the nodes say about their disks. */
export interface DiskRules {
  /** Why a node takes no records: a quota, for example, can end writes while the disk has free space. */
  readonly refusals: readonly { readonly node: number; readonly message: string }[]
  /** `log.dir.min.free.bytes` of each broker. */
  readonly leastFreeBytes: ReadonlyMap<number, number>
}

/** Reports log directories that failed, do not answer, take no records or are almost full. */
export function checkDisks(
  directories: readonly LogDir[],
  { refusals, leastFreeBytes }: DiskRules = { refusals: [], leastFreeBytes: new Map() },
): readonly CheckResult[] {
  const told = refusals.map(({ node, message }) => disk('problem', `Broker ${node}: ${message}`, MAKE_ROOM))
  const full = new Set(refusals.map(({ node }) => node))
  const seen = directories.flatMap(({ broker, path, error, usableBytes, totalBytes }): readonly CheckResult[] => {
    const where = `log directory ${path} of broker ${broker}`
    if (error?.code === ErrorCode.REQUEST_TIMED_OUT)
      return [disk('problem', `The disk of ${where} does not answer.`, 'Check the disk and its mount.')]
    if (error !== null)
      return [
        disk('problem', `The ${where} cannot be used: ${error.message}`, 'Repair its disk and restart the broker.'),
      ]
    if (usableBytes === null || totalBytes === null || full.has(broker)) return []
    const least = leastFreeBytes.get(broker) ?? 0
    if (usableBytes < least)
      return [
        disk(
          'problem',
          `The ${where} takes no records, because it has only ${sizeText(usableBytes)} left. It needs ${sizeText(least)} (log.dir.min.free.bytes).`,
          MAKE_ROOM,
        ),
      ]
    if (usableBytes >= totalBytes * FREE_PART) return []
    const part = totalBytes === 0 ? 0 : Math.floor((100 * usableBytes) / totalBytes)
    return [
      disk(usableBytes === 0 ? 'problem' : 'warning', `The ${where} has only ${part} % of its space left.`, MAKE_ROOM),
    ]
  })
  return orOk('disks', [...told, ...seen], 'All log directories have free space.')
}

/** Reports settings with different values on different brokers. */
export function checkSettings(configs: ReadonlyMap<number, readonly ConfigEntry[]>): readonly CheckResult[] {
  const values = new Map<string, Map<string, number[]>>()
  for (const [broker, entries] of configs)
    for (const { name, value } of entries) {
      if (value === null || OWN_SETTINGS.some((own) => own.test(name))) continue
      const byValue = values.get(name) ?? new Map<string, number[]>()
      byValue.set(value, [...(byValue.get(value) ?? []), broker])
      values.set(name, byValue)
    }
  const found = [...values]
    .filter(([, byValue]) => byValue.size > 1)
    .map(([name, byValue]): CheckResult => {
      const each = [...byValue].map(([value, ids]) => `${value || 'empty'} on ${ids.join(', ')}`).join('; ')
      return {
        check: 'settings',
        severity: 'warning',
        message: `${name} differs between brokers: ${each}.`,
        fix: 'Set the same value on all. millrace config explain shows on each where its value comes from.',
      }
    })
  return orOk('settings', found, 'All brokers have the same settings.')
}

/** Reports features whose level can be raised after an upgrade, or that a broker no longer supports. */
export function checkVersions(features: readonly Feature[]): readonly CheckResult[] {
  const found = features.flatMap(({ name, level, supported }): readonly CheckResult[] => {
    if (level === 0 || (supported !== null && level >= supported.min && level <= supported.max)) return []
    const message = `The cluster uses ${name} ${level}, which the answering broker does not support.`
    return [{ check: 'versions', severity: 'problem', message, fix: 'Run the same version on all brokers.' }]
  })
  const levels = features.filter(({ level }) => level > 0).map(({ name, level }) => `${name} ${level}`)
  return orOk('versions', found, `The brokers support the versions in use: ${levels.join(', ') || 'none'}.`)
}

function disk(severity: CheckResult['severity'], message: string, fix: string): CheckResult {
  return { check: 'disks', severity, message, fix }
}

function some(partitions: readonly { readonly name: string }[]): string {
  const names = partitions.slice(0, MAX_NAMES).map(({ name }) => name)
  return `${names.join(', ')}${partitions.length > MAX_NAMES ? ', …' : ''}`
}
