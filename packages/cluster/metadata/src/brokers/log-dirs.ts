// Metadata about the brokers' log directories: their paths, free space and cordons.
import { getOrInsert, type Uuid } from '@millrace/base'
import { CORDONED_LOG_DIRS, cordonsPath, parseList, unknownCordons } from '@millrace/settings'
import type { ClusterImage, ConfigResource } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'

type Configs = Pick<ClusterImage, 'configs' | 'table'>

/** A log directory as its broker reports it. */
export interface LogDirReport {
  readonly directoryId: Uuid
  readonly path: string
  /** The free disk space, or 0 if unknown. */
  readonly freeBytes: number
  /** Whether the broker's server.properties cordons this directory. */
  readonly isCordonedInFile: boolean
}

/**
 * A broker's request to record which log directory holds one of its replicas. The request is valid only while the
 * partition is in `leaderEpoch`.
 */
export interface DirectoryAssignment {
  readonly topicId: Uuid
  readonly partition: number
  readonly leaderEpoch: number
  readonly directoryId: Uuid
}

/** A log directory's free space is updated in the metadata only when it has changed by this fraction. */
const FREE_SPACE_TOLERANCE = 0.1

/**
 * Caches each version of the log directory table, grouped by broker. Any change replaces the table, so the cache is
 * never stale.
 */
const BY_BROKER = new WeakMap<object, ReadonlyMap<number, readonly (readonly [string, LogDirReport])[]>>()

/** Returns a broker's last recorded log directory reports. Brokers of earlier releases have none. */
export function reportedLogDirs(image: Configs, brokerId: number): readonly LogDirReport[] {
  const table = image.table('logDir')
  const byBroker = getOrInsert(BY_BROKER, table, () => Map.groupBy(table, ([key]) => Number.parseInt(key, 10)))
  return byBroker.get(brokerId)?.map(([, report]) => report) ?? []
}

/**
 * Returns the records that store a broker's log directory reports. Returns no records if nothing has changed enough to
 * affect replica placement.
 */
export function logDirRecords(image: Configs, brokerId: number, reports: readonly LogDirReport[]): MetadataRecord[] {
  const known = new Map(reportedLogDirs(image, brokerId).map((report) => [report.path, report]))
  const isKnown = ({ path, directoryId, isCordonedInFile, freeBytes }: LogDirReport): boolean => {
    const old = known.get(path)
    if (old?.directoryId !== directoryId || old.isCordonedInFile !== isCordonedInFile) return false
    return reports.length === 1 || Math.abs(freeBytes - old.freeBytes) <= old.freeBytes * FREE_SPACE_TOLERANCE
  }
  if (known.size === reports.length && reports.every(isKnown)) return []
  // Rewrite the rows of all the broker's directories, so that their free space figures come from the same moment and
  // can be compared.
  const values = new Map<string, LogDirReport | null>(Array.from(known.keys(), (path) => [path, null]))
  for (const report of reports) values.set(report.path, report)
  return Array.from(values, ([path, value]) => rowRecord('logDir', `${brokerId}:${path}`, value))
}

/**
 * Whether a log directory is cordoned, and so takes no new replicas. A dynamic `cordoned.log.dirs` setting overrides
 * the value in the broker's properties file.
 */
export function isLogDirCordoned(
  image: Configs,
  brokerId: number,
  { path, isCordonedInFile }: Pick<LogDirReport, 'path' | 'isCordonedInFile'>,
): boolean {
  const value = dynamicCordons(image, brokerId)
  return value === undefined ? isCordonedInFile : cordonsPath(value, path)
}

/** Whether an operator has closed a broker to new replicas, by cordoning all its online log directories (KIP-1066). */
export function isCordoned(image: ClusterImage, brokerId: number): boolean {
  const dynamic = dynamicCordons(image, brokerId)
  if (dynamic !== undefined && parseList(dynamic).includes('*')) return true
  const cordoned = reportedLogDirs(image, brokerId).filter((report) => isLogDirCordoned(image, brokerId, report))
  if (cordoned.length === 0) return false
  const online = image.brokers.get(brokerId)?.directories ?? []
  return online.every((id) => cordoned.some(({ directoryId }) => directoryId === id))
}

/**
 * Validates a broker's new `cordoned.log.dirs` value, and returns the problem or null. An already cordoned path is
 * accepted even if its disk was removed.
 */
export function cordonProblem(image: Configs, broker: ConfigResource, value: string): string | null {
  const old = parseList(image.configs(broker).get(CORDONED_LOG_DIRS) ?? '')
  const added = parseList(value).filter((item) => !old.includes(item))
  if (added.length === 0) return null
  if (broker.name === '') return `${CORDONED_LOG_DIRS} cannot be set for all brokers: set it for one broker`
  const paths = reportedLogDirs(image, Number(broker.name)).map(({ path }) => path)
  const [unknown] = unknownCordons(added.join(), paths)
  if (unknown === undefined) return null
  if (paths.length === 0)
    return `${CORDONED_LOG_DIRS}: broker ${broker.name} has not reported its log directories; upgrade it, or cordon all of them with *`
  return `${CORDONED_LOG_DIRS}: ${unknown} is not a log directory of broker ${broker.name}, which has ${paths.join(', ')}`
}

function dynamicCordons(image: Configs, brokerId: number): string | undefined {
  return image.configs({ kind: 'broker', name: String(brokerId) }).get(CORDONED_LOG_DIRS)
}
