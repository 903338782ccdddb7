import { sizeText } from '@millrace/base'
import type { Finding } from '../finding.ts'
import type { BrokerState, DirectoryState } from '../snapshot.ts'
import { futureText } from '../text.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
/** Below this part of free space a disk needs attention. */
const FREE_PART = 0.15
const MAKE_ROOM = 'Make room, or lower retention.ms or retention.bytes of large topics.'

/** The topic that grows most on the disks of a broker. */
export interface Growing {
  readonly topic: string
  readonly bytesPerHour: number
}

/** What is wrong with a broker and its disks. */
export function judgeBroker(broker: BrokerState, growing: Growing | null, nowMs: number): readonly Finding[] {
  if (!broker.isRunning)
    return [
      {
        ...about(broker, 'broker-down'),
        message: `Broker ${broker.id} is registered, but it does not run or cannot reach the controller.`,
        brief: 'does not run',
        fix: 'Start it, and see its log.',
      },
    ]
  const broken = broker.directories.flatMap((directory) => judgeDirectory(broker, directory))
  return [...broken, ...filling(broker, growing, nowMs)]
}

function judgeDirectory(
  broker: BrokerState,
  { path, error, freeBytes, isStalled }: DirectoryState,
): readonly Finding[] {
  const where = `log directory ${path} of broker ${broker.id}`
  if (isStalled === true)
    return [
      {
        ...about(broker, 'disk-failed'),
        message: `The disk of ${where} does not answer.`,
        brief: 'a disk does not answer',
        fix: 'Check the disk and its mount.',
      },
    ]
  if (error !== null)
    return [
      {
        ...about(broker, 'disk-failed'),
        message: `The ${where} cannot be used: ${error}`,
        brief: 'a log directory has failed',
        fix: 'Repair its disk and restart the broker.',
      },
    ]
  if (freeBytes !== 0) return []
  return [{ ...about(broker, 'disk-failed'), message: `The ${where} is full.`, brief: 'disk full', fix: MAKE_ROOM }]
}

/** A disk that will be full within a day, or has little space left. */
function filling(broker: BrokerState, growing: Growing | null, nowMs: number): readonly Finding[] {
  const { id, fullAtMs } = broker
  if (fullAtMs !== null && fullAtMs - nowMs < DAY_MS) {
    const when = futureText(fullAtMs, nowMs)
    const cause =
      growing === null ? '' : ` Topic ${growing.topic} grows most, by ${sizeText(growing.bytesPerHour)} an hour.`
    return [
      {
        ...about(broker, 'disk-fills'),
        severity: 'warning',
        message: `The disk of broker ${id} will be full ${when}.${cause}`,
        brief: `full ${when}`,
        fix: growing === null ? MAKE_ROOM : `Make room, or lower retention.ms or retention.bytes of ${growing.topic}.`,
        dueMs: fullAtMs,
      },
    ]
  }
  const tight = broker.directories.find(
    ({ error, freeBytes, totalBytes }) =>
      error === null && freeBytes !== null && totalBytes !== null && freeBytes < totalBytes * FREE_PART,
  )
  if (tight === undefined || tight.freeBytes === 0) return []
  const part = Math.floor((100 * (tight.freeBytes ?? 0)) / (tight.totalBytes ?? 1))
  return [
    {
      ...about(broker, 'disk-low'),
      severity: 'warning',
      message: `The log directory ${tight.path} of broker ${id} has only ${part} % of its space left.`,
      brief: `${part} % free`,
      fix: MAKE_ROOM,
    },
  ]
}

function about(
  { id }: BrokerState,
  kind: Finding['kind'],
): Pick<Finding, 'kind' | 'severity' | 'subject' | 'sinceMs' | 'dueMs'> {
  return { kind, severity: 'problem', subject: { type: 'broker', name: String(id) }, sinceMs: null, dueMs: null }
}
