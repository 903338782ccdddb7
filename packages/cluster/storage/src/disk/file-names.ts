// Kafka's file names. Offsets have twenty digits, so that names sort by offset.
const OFFSET_DIGITS = 20
export const MAX_NAME_BYTES = 255

export type SegmentFileKind = 'log' | 'index' | 'timeindex'

export const PARTITION_METADATA = 'partition.metadata'
export const LEADER_EPOCHS = 'leader-epoch-checkpoint'
/**
 * The per-partition file that records how far tombstones and transaction markers have been purged. Kafka has no such
 * file.
 */
export const PURGE_MARK = 'purge-checkpoint'
/** The file in which a tiered partition keeps its producer state below the local log start. Kafka has no such file. */
export const EARLIER_PRODUCERS = 'earlier-producers'
export const RECOVERY_POINTS = 'recovery-point-offset-checkpoint'
export const HIGH_WATERMARKS = 'replication-offset-checkpoint'
export const LOG_STARTS = 'log-start-offset-checkpoint'
export const CLEANED_ENDS = 'cleaner-offset-checkpoint'
/** The size of each log at a clean shutdown, so that startup can detect later modifications. Kafka has no such file. */
export const LOG_SIZES = 'log-size-checkpoint'
/** The erasures that are applied to a log directory. Kafka has no such file. */
export const ERASURES = 'erasure-checkpoint'
export const CLEAN_SHUTDOWN = '.kafka_cleanshutdown'
/** The logs that crash recovery can skip. Kafka has no such file. */
export const SETTLED_LOGS = 'settled-logs'
/** The per-partition file that records why the log is quarantined. Kafka has no such file. */
export const QUARANTINED = 'quarantined'
/** The file that holds the ID of a log directory's current journal. Kafka has no journal, and ignores these files. */
export const JOURNAL_ID = 'journal-life'
const JOURNAL_FILE = /^journal-(0|[1-9]\d{0,8})$/
/** The file that holds the full topic name if the partition directory's name is shortened. Kafka has no such file. */
export const TOPIC_NAME = 'topic-name'
/**
 * The subdirectory to which logs are moved if they are quarantined, have diverged or belong to an unknown topic. Logs
 * in it are never opened.
 */
export const STRAY = 'stray'
/** Holds the incomplete copies of logs that are moving here from another log directory. Startup removes it. */
export const FUTURE_REPLICAS = 'future-replicas'
/** The default directory of the cache for reads from tiered storage. No partition can have this name. */
export const REMOTE_CACHE = 'remote-log-cache'
export const DELETED_SUFFIX = '.deleted'
/**
 * The suffix of a provisional segment, which takes appends while a truncation is waiting to be journaled. Kafka has no
 * such file.
 */
export const PROVISIONAL_SUFFIX = '.new'

/**
 * Returns a name such as `00000000000000000042.7.log.new`. The extra number makes it unique, because a log can restart
 * at the same offset several times.
 */
export function provisionalFileName(baseOffset: number, number: number): string {
  return `${String(baseOffset).padStart(OFFSET_DIGITS, '0')}.${number}.log${PROVISIONAL_SUFFIX}`
}

/** Suffix of a segment file that compaction wrote. */
export const CLEANED_SUFFIX = '.cleaned'
/** `<base offset>.swapping`: a compacted segment is replacing others. Kafka has no such file. */
const SWAP_MARKER = /^(\d{20})\.swapping$/
const DELETED_DIR_SUFFIX = '-delete'
const SUFFIXED_DIR = /^(.+)\+[0-9a-f]{16}$/
const SUFFIX_DIGITS = 16
const SUFFIXED_TOPIC_LENGTH = 200
const LOG_FILE =
  /^(\d{20}(\.\d+)?\.(log|index|timeindex|snapshot|swapping|journal)|partition\.metadata|leader-epoch-checkpoint|purge-checkpoint|earlier-producers|quarantined|topic-name)(\.(tmp|new|cleaned|damaged|deleted))*$/
/**
 * The entries expected in a log directory. This list only controls warnings about unexpected entries, and never causes
 * a deletion.
 */
const KNOWN_ENTRIES: ReadonlySet<string> = new Set([
  RECOVERY_POINTS,
  HIGH_WATERMARKS,
  LOG_STARTS,
  CLEANED_ENDS,
  LOG_SIZES,
  ERASURES,
  CLEAN_SHUTDOWN,
  SETTLED_LOGS,
  JOURNAL_ID,
  STRAY,
  REMOTE_CACHE,
  FUTURE_REPLICAS,
  'replica-moves',
  'scrub-checkpoint',
  'meta.properties',
  '.millrace-lock',
  'reserved-space',
  'reserved-startup-space',
  'broker-epoch',
  'clock-checkpoint',
  'directory-stamp',
  'next-producer-id',
  'acks-1-topics',
  'controllers.json',
  'quorum-identity.json',
  '__cluster_metadata',
  'kafka-defaults',
  'nodes',
  'lost+found',
])

/** Returns a name such as `00000000000000000042.log`. */
export function segmentFileName(baseOffset: number, kind: SegmentFileKind): string {
  return `${String(baseOffset).padStart(OFFSET_DIGITS, '0')}.${kind}`
}

/** The parsed name of a producer snapshot. */
export interface SnapshotName {
  /** The log end offset at the time of the snapshot. */
  readonly endOffset: number
  /** For an incremental snapshot: the offset of the snapshot that it builds on. Null for a full snapshot. */
  readonly since: number | null
}

/**
 * Returns the file name of a producer snapshot: for example, `00000000000000000042.snapshot` for a full snapshot, or
 * `00000000000000000042.17.snapshot.new` for an incremental one. Kafka has no incremental snapshots. The `.new` suffix
 * makes older Millrace releases delete them at startup, which is necessary because those releases would not remove them
 * on truncation.
 */
export function snapshotFileName({ endOffset, since }: SnapshotName): string {
  const stem = String(endOffset).padStart(OFFSET_DIGITS, '0')
  return since === null ? `${stem}.snapshot` : `${stem}.${since}.snapshot${PROVISIONAL_SUFFIX}`
}

/** Parses a snapshot file name. Returns null for any other name. */
export function parseSnapshotName(name: string): SnapshotName | null {
  const [, end, before] = /^(\d{20})(?:\.snapshot|\.(0|[1-9]\d*)\.snapshot\.new)$/.exec(name) ?? []
  const [endOffset, since] = [parseOffset(end), parseOffset(before)]
  if (endOffset === null || (before !== undefined && (since === null || since >= endOffset))) return null
  return { endOffset, since }
}

/** The base offset of a segment's log file, or null for any other name. */
export function parseSegmentName(name: string): number | null {
  return parseOffset(/^(\d{20})\.log$/.exec(name)?.[1])
}

function parseOffset(digits: string | undefined): number | null {
  const offset = digits === undefined ? Number.NaN : Number(digits)
  return Number.isSafeInteger(offset) ? offset : null
}

export function swapMarkerName(baseOffset: number): string {
  return `${String(baseOffset).padStart(OFFSET_DIGITS, '0')}.swapping`
}

/** The base offset in the name of a swap marker, or null for any other name. */
export function parseSwapMarkerName(name: string): number | null {
  const digits = SWAP_MARKER.exec(name)?.[1]
  return digits === undefined ? null : Number(digits)
}

/**
 * The parsed name of a rescued file. Such a file holds batches that were saved from the journal for a quarantined log.
 *
 * `baseOffset` is the file's first offset. The log's segments may hold batches beyond the file's last offset. Those
 * batches are valid only if their leader epoch is at least `tailEpoch`.
 */
export interface RescuedName {
  readonly baseOffset: number
  readonly tailEpoch: number
}

/** `00000000000000000042.0.journal`, in a partition directory. Kafka has no such file. */
export function rescuedFileName({ baseOffset, tailEpoch }: RescuedName): string {
  return `${String(baseOffset).padStart(OFFSET_DIGITS, '0')}.${tailEpoch}.journal`
}

/** Parses the name of a rescued file; null for any other name. */
export function parseRescuedName(name: string): RescuedName | null {
  const match = /^(\d{20})\.(0|[1-9]\d{0,9})\.journal$/.exec(name)
  const baseOffset = parseOffset(match?.[1])
  return baseOffset === null ? null : { baseOffset, tailEpoch: Number(match?.[2]) }
}

/**
 * Returns a name such as `journal-7`. The number in the name says nothing about replay order, which follows the
 * sequence numbers of the writes inside the files.
 */
export function journalFileName(slot: number): string {
  return `journal-${slot}`
}

/** The number of a journal's file, or null for any other name. */
export function parseJournalName(name: string): number | null {
  const digits = JOURNAL_FILE.exec(name)?.[1]
  return digits === undefined ? null : Number(digits)
}

/** `<topic>-<partition>` */
export function dirName(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

/**
 * Whether a new log may use this directory name, even on a case-insensitive file system. Of the reserved names, only
 * journal files can collide with `<topic>-<partition>`.
 */
export function isUsableDirName(name: string): boolean {
  return name.length <= MAX_NAME_BYTES && !endsWithDate(name) && parseJournalName(name.toLowerCase()) === null
}

/** Whether a name ends in a date, like `backup-20261226`. The number is too large to be a real partition. */
export function endsWithDate(name: string): boolean {
  return /-\d{8,}$/.test(name)
}

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** The topic and partition in a directory's name; null for any other name. */
export function parseDirName(name: string): TopicPartition | null {
  const match = /^([a-zA-Z0-9._-]{1,249})-(0|[1-9]\d{0,9})$/.exec(name)
  const partition = Number(match?.[2])
  if (match === null || !(partition < 2 ** 31)) return null
  return { topic: match[1] as string, partition }
}

/**
 * Returns `<topic>-<partition>+<id>`, for a log that cannot use its plain name. Topic names never contain a plus sign,
 * so this cannot collide.
 */
export function suffixedDirName(topic: string, partition: number, id: string): string {
  return `${dirName(topic.slice(0, SUFFIXED_TOPIC_LENGTH), partition)}+${id.slice(0, SUFFIX_DIGITS)}`
}

/**
 * Parses a directory name of the form `<topic>-<partition>+<id>`, or returns null for any other name. If `isShortened`
 * is set, the topic name may have been cut off, and the full name must be read from the {@link TOPIC_NAME} file.
 */
export function parseSuffixedDirName(name: string): (TopicPartition & { readonly isShortened: boolean }) | null {
  const named = parseDirName(SUFFIXED_DIR.exec(name)?.[1] ?? '')
  return named === null ? null : { ...named, isShortened: named.topic.length === SUFFIXED_TOPIC_LENGTH }
}

/** `<topic>-<partition>.<id>-delete`. A topic name that is too long for the file system is shortened. */
export function deletedDirName(topic: string, partition: number, id: string): string {
  const suffix = `.${id}${DELETED_DIR_SUFFIX}`
  return dirName(topic, partition).slice(0, MAX_NAME_BYTES - suffix.length) + suffix
}

export function isDeletedDir(name: string): boolean {
  const stem = /^(.+)\.[0-9a-f]+-delete$/.exec(name)?.[1]
  return stem !== undefined && (parseDirName(stem) !== null || name.length === MAX_NAME_BYTES)
}

/** Whether this is the name of one of a log's files, including temporary and deleted files. */
export function isLogFile(name: string): boolean {
  return LOG_FILE.test(name)
}

/**
 * Whether this name is expected in a log directory, because the node or the file system creates it. Partition
 * directories are not included.
 */
export function isKnownEntry(name: string): boolean {
  return KNOWN_ENTRIES.has(name.replace(/\.tmp$/, '')) || parseJournalName(name) !== null
}

/** The name of a partition directory inside `stray/`. */
export function strayDirName(topic: string, partition: number, id: string): string {
  const suffix = `.${id}-stray`
  return dirName(topic, partition).slice(0, MAX_NAME_BYTES - suffix.length) + suffix
}
