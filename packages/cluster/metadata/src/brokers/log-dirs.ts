// What the metadata knows about log directories besides their IDs.
import { getOrInsert, type Uuid } from '@millrace/base'
import { CORDONED_LOG_DIRS, cordonsPath, parseList, unknownCordons } from '@millrace/settings'
import type { ClusterImage, ConfigResource } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'

type Configs = Pick<ClusterImage, 'configs' | 'table'>

/** A log directory as its broker reports it. */
export interface LogDirReport {
  readonly directoryId: Uuid
  readonly path: string
  /** 0 if it is unknown. */
  readonly freeBytes: number
  /** The broker's server.properties cordons it. */
  readonly isCordonedInFile: boolean
}

/** A broker's request to record the log directory of its replica. It is valid only in this leader epoch. */
export interface DirectoryAssignment {
  readonly topicId: Uuid
  readonly partition: number
  readonly leaderEpoch: number
  readonly directoryId: Uuid
}

/** Free space is recorded again when it has changed by this fraction. */
const FREE_SPACE_TOLERANCE = 0.1

/** Each change replaces the table, so a table is grouped by broker only once. */
const BY_BROKER = new WeakMap<object, ReadonlyMap<number, readonly (readonly [string, LogDirReport])[]>>()

/** The last recorded reports of a broker. Empty for a broker of an earlier release. */
export function reportedLogDirs(image: Configs, brokerId: number): readonly LogDirReport[] {
  const table = image.table('logDir')
  const byBroker = getOrInsert(BY_BROKER, table, () => Map.groupBy(table, ([key]) => Number.parseInt(key, 10)))
  return byBroker.get(brokerId)?.map(([, report]) => report) ?? []
}

/** The records that store these reports. There are none if no placement would change. */
export function logDirRecords(image: Configs, brokerId: number, reports: readonly LogDirReport[]): MetadataRecord[] {
  const known = new Map(reportedLogDirs(image, brokerId).map((report) => [report.path, report]))
  const isKnown = ({ path, directoryId, isCordonedInFile, freeBytes }: LogDirReport): boolean => {
    const old = known.get(path)
    if (old?.directoryId !== directoryId || old.isCordonedInFile !== isCordonedInFile) return false
    return reports.length === 1 || Math.abs(freeBytes - old.freeBytes) <= old.freeBytes * FREE_SPACE_TOLERANCE
  }
  if (known.size === reports.length && reports.every(isKnown)) return []
  // All are written together, so that their free space is comparable.
  const values = new Map<string, LogDirReport | null>(Array.from(known.keys(), (path) => [path, null]))
  for (const report of reports) values.set(report.path, report)
  return Array.from(values, ([path, value]) => rowRecord('logDir', `${brokerId}:${path}`, value))
}

/** Whether a log directory takes no new replicas. The broker's dynamic setting replaces the one in its file. */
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

/** Why a broker cannot get this value of `cordoned.log.dirs`, or null. A path that is cordoned already may stay after its disk was removed. */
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
