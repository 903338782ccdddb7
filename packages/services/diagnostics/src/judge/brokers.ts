import { sizeText } from '@millrace/base'
import type { Finding } from '../finding.ts'
import type { BrokerState, DirectoryState } from '../snapshot.ts'
import { futureText } from '../text.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** Below this fraction of free space, a disk needs attention. */
const MIN_FREE_RATIO = 0.15
const MIN_GROWTH_SHARE = 0.25
const FREE_SPACE_FIX = 'Free up disk space, or lower retention.ms or retention.bytes of large topics.'

/** The conditions under which a broker rejects writes to its disks. */
export interface DiskLimits {
  /** `log.dir.min.free.bytes`; 0 if unknown. */
  readonly minFreeBytes: number
  /**
   * The log directories that the broker treats as full. A filesystem quota, for example, can stop writes while the disk
   * has free space.
   */
  readonly fullPaths: readonly string[]
}

/** The part of a broker's state that the checks use. */
export type BrokerFacts = Pick<BrokerState, 'id' | 'isRunning' | 'directories' | 'fullAtMs'> &
  Partial<DiskLimits & Pick<BrokerState, 'isSilent' | 'growthBytesPerHour'>>

/** The topic that grows most on the disks of a broker. */
export interface TopicGrowth {
  readonly topic: string
  readonly bytesPerHour: number
}

/** Returns the findings about a broker and its disks. */
export function diagnoseBroker(broker: BrokerFacts, growing: TopicGrowth | null, nowMs: number): readonly Finding[] {
  if (!broker.isRunning)
    return [
      {
        ...baseFinding(broker, 'broker-down'),
        message:
          broker.isSilent === true
            ? `Broker ${broker.id} does not respond, although the cluster still lists it as running.`
            : `Broker ${broker.id} is registered, but it is down or cannot reach the controller.`,
        brief: broker.isSilent === true ? 'does not respond' : 'is down',
        fix: `Start it, and check its log${broker.isSilent === true ? ' and its advertised address' : ''}.`,
      },
    ]
  const found = broker.directories.flatMap(
    (directory) => checkDirFailure(broker, directory) ?? checkFreeSpace(broker, directory) ?? [],
  )
  const forecast = checkDiskForecast(broker, explainsGrowth(growing, broker) ? growing : null, nowMs)
  return forecast === null ? found : [...found.filter(({ kind }) => kind !== 'disk-low'), forecast]
}

function checkDirFailure(broker: BrokerFacts, { path, error, isStalled }: DirectoryState): Finding | null {
  const where = `log directory ${path} of broker ${broker.id}`
  if (isStalled === true)
    return {
      ...baseFinding(broker, 'disk-failed'),
      message: `The disk of ${where} does not respond.`,
      brief: 'a disk does not respond',
      fix: 'Check the disk and its mount.',
    }
  if (error === null) return null
  return {
    ...baseFinding(broker, 'disk-failed'),
    message: `The ${where} cannot be used: ${error}`,
    brief: 'a log directory has failed',
    fix: 'Repair its disk and restart the broker.',
  }
}

function checkFreeSpace(broker: BrokerFacts, { path, freeBytes, totalBytes }: DirectoryState): Finding | null {
  const { id, minFreeBytes = 0, fullPaths = [] } = broker
  const start = `The log directory ${path} of broker ${id}`
  const isShort = freeBytes !== null && freeBytes < minFreeBytes
  if (isShort || freeBytes === 0 || fullPaths.includes(path)) {
    const why = isShort
      ? ` It has ${sizeText(freeBytes)} left and needs ${sizeText(minFreeBytes)} (log.dir.min.free.bytes).`
      : ''
    const message = `${start} is full and rejects writes.${why}`
    return { ...baseFinding(broker, 'disk-failed'), message, brief: 'disk full', fix: FREE_SPACE_FIX }
  }
  if (freeBytes === null || totalBytes === null || freeBytes >= totalBytes * MIN_FREE_RATIO) return null
  const percent = Math.floor((100 * freeBytes) / totalBytes)
  const message = `${start} has only ${percent} % of its space left.`
  return {
    ...baseFinding(broker, 'disk-low'),
    severity: 'warning',
    message,
    brief: `${percent} % free`,
    fix: FREE_SPACE_FIX,
  }
}

/**
 * Whether a topic causes so much of a disk's growth that limiting it would help. Other programs may use the disk too.
 */
function explainsGrowth(growing: TopicGrowth | null, { growthBytesPerHour = null }: BrokerFacts): boolean {
  return (growing?.bytesPerHour ?? 0) >= MIN_GROWTH_SHARE * (growthBytesPerHour ?? Number.POSITIVE_INFINITY)
}

/** Returns a finding if a disk will be full within a day. */
function checkDiskForecast(broker: BrokerFacts, growing: TopicGrowth | null, nowMs: number): Finding | null {
  const { id, fullAtMs } = broker
  if (fullAtMs === null || fullAtMs - nowMs >= DAY_MS) return null
  const when = futureText(fullAtMs, nowMs)
  const cause =
    growing === null
      ? ' No single topic explains its growth.'
      : ` Topic ${growing.topic} grows fastest, by ${sizeText(growing.bytesPerHour)} an hour.`
  return {
    ...baseFinding(broker, 'disk-fills'),
    severity: 'warning',
    message: `The disk of broker ${id} will be full ${when}.${cause}`,
    brief: `full ${when}`,
    fix:
      growing === null
        ? `Check what else writes to the disk. ${FREE_SPACE_FIX}`
        : `Free up disk space, or lower retention.ms or retention.bytes of ${growing.topic}.`,
    subject: { type: 'broker', name: String(id), ...(growing !== null && { topic: growing.topic }) },
    dueMs: fullAtMs,
  }
}

function baseFinding(
  { id }: BrokerFacts,
  kind: Finding['kind'],
): Pick<Finding, 'kind' | 'severity' | 'subject' | 'sinceMs' | 'dueMs'> {
  return { kind, severity: 'problem', subject: { type: 'broker', name: String(id) }, sinceMs: null, dueMs: null }
}
