// Checks the files of nodes with all checks of Kafka's DumpLogSegments tool.
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { kafkaTool, type ToolRun } from '../clients/kafka-tools.ts'

/** How the tool decodes the records of internal topics. */
const DECODERS = {
  __consumer_offsets: '--offsets-decoder',
  __transaction_state: '--transaction-log-decoder',
  __share_group_state: '--share-group-state-decoder',
}

interface PartitionDirectory {
  readonly topic: string
  readonly path: string
}

export interface DumpResult {
  /** The problems that the tool reports; empty if it accepts every file. */
  readonly complaints: readonly string[]
  /** The number of files that the tool read, by type. */
  readonly files: Readonly<Record<FileKind, number>>
}

type FileKind = 'log' | 'index' | 'timeindex' | 'snapshot'
const KINDS: readonly FileKind[] = ['log', 'index', 'timeindex', 'snapshot']

/**
 * Checks every segment, index and producer snapshot in these log directories, which must not be in use. Only the
 * `compacted` topics may have offset gaps. Pass all directories at once, because the tool is slow to start.
 */
export async function dumpDirectories(paths: readonly string[], compacted: ReadonlySet<string>): Promise<DumpResult> {
  // Skip a partition if its node was killed during a segment swap. The partition's files are incomplete until the node
  // restarts and finishes the swap.
  const directories = paths.flatMap(partitionDirectories).filter(({ path }) => !readdirSync(path).some(isSwapMark))
  const files = Object.fromEntries(KINDS.map((kind) => [kind, filesOf(directories, kind)])) as Record<
    FileKind,
    string[]
  >
  const logsOf = (topic: string): string[] => files.log.filter((path) => path.includes(`/${topic}-`))
  const internal = Object.keys(DECODERS).flatMap(logsOf)
  const others = files.log.filter((path) => !internal.includes(path))
  const indexes = [...files.index, ...files.timeindex]
  const unread = unpaired(files)
  // Return early, because the tool would stop at the first missing file.
  if (unread.length > 0) return { complaints: unread, files: countsOf(files) }
  const complaints = [
    ...logComplaints(
      await dump([...others, ...indexes, ...files.snapshot], ['--deep-iteration', '--verify-index-only']),
      compacted,
    ),
  ]
  for (const [topic, decoder] of Object.entries(DECODERS))
    complaints.push(...logComplaints(await dump(logsOf(topic), ['--deep-iteration', decoder]), new Set([topic])))
  complaints.push(...sanityComplaints(await dump(indexes, ['--index-sanity-check']), indexes))
  return { complaints, files: countsOf(files) }
}

function isSwapMark(name: string): boolean {
  return name.endsWith('.swapping')
}

function countsOf(files: Readonly<Record<FileKind, readonly string[]>>): Record<FileKind, number> {
  return Object.fromEntries(KINDS.map((kind) => [kind, files[kind].length])) as Record<FileKind, number>
}

function partitionDirectories(data: string): PartitionDirectory[] {
  return readdirSync(data, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && /-\d+$/.test(entry.name))
    .map(({ name }) => ({ topic: name.replace(/-\d+$/, ''), path: join(data, name) }))
}

/**
 * Lists the files of one kind, skipping the indexes of deleted segments. A kill during segment deletion leaves such
 * indexes behind until the node's next start.
 */
function filesOf(directories: readonly PartitionDirectory[], kind: FileKind): string[] {
  const pattern = new RegExp(`^\\d{20}\\.${kind}$`)
  return directories.flatMap(({ path }) => {
    const names = new Set(readdirSync(path))
    const isDeleted = (name: string): boolean => {
      const log = name.replace(/\.[a-z]+$/, '.log')
      return !names.has(log) && names.has(`${log}.deleted`)
    }
    return [...names]
      .filter((name) => pattern.test(name) && !isDeleted(name))
      .sort()
      .map((name) => join(path, name))
  })
}

/** Finds segments that lack one of the three files that Kafka expects. */
function unpaired({ log, index, timeindex }: Readonly<Record<FileKind, readonly string[]>>): string[] {
  const bases = (paths: readonly string[]): string[] => paths.map((path) => path.replace(/\.[a-z]+$/, ''))
  const [logs, indexes, times] = [log, index, timeindex].map(bases) as [string[], string[], string[]]
  return [
    ...logs.filter((base) => !indexes.includes(base)).map((base) => `${base}.index is missing`),
    ...logs.filter((base) => !times.includes(base)).map((base) => `${base}.timeindex is missing`),
    ...[...indexes, ...times].filter((base) => !logs.includes(base)).map((base) => `${base}.log is missing`),
  ]
}

async function dump(files: readonly string[], options: readonly string[]): Promise<ToolRun> {
  if (files.length === 0) return { status: 0, out: '', err: '' }
  return kafkaTool('dump-log', ['--files', files.join(','), ...options])
}

function toolComplaints({ status, err }: ToolRun): string[] {
  const lines = err.split('\n').filter((line) => line !== '' && !/^SLF4J|StatusConsoleListener/.test(line))
  return status === 0 ? lines : [`the tool exited with ${status}`, ...lines]
}

function logComplaints(run: ToolRun, compacted: ReadonlySet<string>): string[] {
  const strange = run.out
    .split('\n')
    .filter((line) => /isvalid: false|invalid bytes|Error at offset|Unknown record/.test(line))
  return [...strange, ...withoutGaps(toolComplaints(run), compacted)]
}

/**
 * Removes the tool's complaints about offset gaps that are expected: gaps in compacted topics, and the "gap" that the
 * tool reports before a segment's first offset.
 */
function withoutGaps(lines: readonly string[], compacted: ReadonlySet<string>): string[] {
  let mayHaveGaps = false
  return lines.filter((line) => {
    const directory = /^Non-consecutive offsets in .*\/([^/]+)-\d+\/\d+\.log$/.exec(line)?.[1]
    if (directory !== undefined) mayHaveGaps = compacted.has(directory)
    const previous = /^ {2}(-?\d+) is followed by \d+$/.exec(line)?.[1]
    return directory === undefined && (previous === undefined || (previous !== '-1' && !mayHaveGaps))
  })
}

function sanityComplaints(run: ToolRun, indexes: readonly string[]): string[] {
  const sane = new Set(run.out.split('\n'))
  const others = indexes.filter((path) => !sane.has(`${path} passed sanity check.`) && !sane.has(`${path} is empty.`))
  return [...toolComplaints(run), ...others.map((path) => `${path} did not pass the sanity check`)]
}
