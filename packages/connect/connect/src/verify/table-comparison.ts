import { crc32 } from 'node:zlib'
import type { Data } from '../record.ts'
import type { CompareOptions, RequestedTable, SourceVerifier, TableComparison } from '../verifier.ts'
import { Comparison, type Suspect } from './comparison.ts'
import { Session } from './session.ts'
import { type FollowedTable, type SourceDeps, SourceSides } from './source-sides.ts'
import { ON_DISK } from './spill.ts'
import type { TopicReader } from './topics.ts'

export interface TableComparisonDeps extends Pick<SourceDeps, 'conversion' | 'foreignTopics'> {
  readonly openVerifier: (signal: AbortSignal) => Promise<SourceVerifier> | undefined
  readonly openTopics: (session: Session, named: ReadonlyMap<string, unknown>) => TopicReader
  /** Resolves when consumers can read all records that the task has returned. */
  readonly flush: () => Promise<void>
  /** How long a wait may go without progress. */
  readonly timeoutMs: number
}

const PROGRESS_MS = 1_000
const BATCH_KEYS = 1_000
/** A request is stored as an offset, so it lists at most this many keys. */
const MAX_REQUESTED_KEYS = 1_000
/** The maximum number of keys that are remembered because they were written after the comparison. */
const MAX_WRITTEN = 1_000_000

/** Compares one table with its topic for the connector's own task, which then writes the corrections. */
export async function compareTable(
  table: string,
  { signal, ownsAllKeys, keyHashes, onProgress }: CompareOptions,
  deps: TableComparisonDeps,
): Promise<TableComparison> {
  await using stack = new AsyncDisposableStack()
  const session = new Session({ signal, timeoutMs: deps.timeoutMs, rest: () => null, isReconfigured: () => false })
  const report = (): void => onProgress(session.counts.rows + session.counts.records)
  stack.defer(report)
  stack.adopt(setInterval(report, PROGRESS_MS), clearInterval)
  const verifier = await session.open(stack, deps.openVerifier(signal))
  const openTopics: SourceDeps['openTopics'] = (named) => deps.openTopics(session, named)
  const hashes = new Set(keyHashes)
  const wants = keyHashes === null ? undefined : (key: string): boolean => hashes.has(crc32(key))
  const sides = await SourceSides.of(session, { ...deps, verifier, openTopics, repaired: table, wants })
  await using result = new AsyncDisposableStack()
  const comparison = result.adopt(new Comparison(sides, ON_DISK), (resource) => resource.close())
  await comparison.run({ confirms: keyHashes !== null })
  const followed = sides.followed.get(table)
  const problem = sides.tableProblem(table) ?? session.stall
  if (problem !== null || followed === undefined) throw new Error(problem ?? 'the connector does not capture the table')
  if (followed.format.isRouted && sides.unopened !== null)
    throw new Error(`it may share its topic with ${sides.unopened}, which cannot be read`)
  const counts = { surplus: 0, foreign: 0, missing: 0, changed: 0 }
  const isSurplus = ({ kind }: Suspect): boolean => kind === 'surplus' || (ownsAllKeys && kind === 'foreign')
  for await (const suspects of comparison.suspects())
    for (const suspect of suspects)
      if (isSurplus(suspect)) counts.surplus++
      else if (suspect.kind === 'foreign' || suspect.place !== null) counts[suspect.kind]++
  const resources = result.move()
  return {
    rows: comparison.report()[0]?.rows ?? 0,
    counts,
    isShortened: sides.isShortened(followed),
    hasKeylessRows: sides.hasKeylessRows(table),
    surplusKeys: () => surplusKeys(followed, { batches: inBatches(comparison, isSurplus), sides, flush: deps.flush }),
    async *locators({ withMissing }) {
      const isWanted = ({ kind, place }: Suspect): boolean => place !== null && (withMissing || kind !== 'missing')
      for await (const batch of inBatches(comparison, isWanted)) yield batch.map(({ place }) => place as string)
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  }
}

/** Lists the keys that still differ in these tables, so that their repair need not compare all the others again. */
export async function requestedTables(comparison: Comparison, names: readonly string[]): Promise<RequestedTable[]> {
  const hashes = new Map(names.map((table) => [table, [] as number[]]))
  let count = 0
  for await (const suspects of comparison.suspects()) {
    if ((count += suspects.length) > MAX_REQUESTED_KEYS) return names.map((table) => ({ table, keyHashes: null }))
    for (const { table, key } of suspects) hashes.get(table)?.push(crc32(key))
  }
  return Array.from(hashes, ([table, keyHashes]) => ({ table, keyHashes }))
}

interface SurplusDeps extends Pick<TableComparisonDeps, 'flush'> {
  readonly batches: AsyncIterable<readonly Suspect[]>
  readonly sides: SourceSides
}

/**
 * The task is blocked in `poll` while a batch is prepared. After the flush, the topic therefore shows every key that it
 * has written since the comparison, and nothing can come between that check and the delete events.
 */
async function* surplusKeys(
  { format, open }: FollowedTable,
  { batches, sides, flush }: SurplusDeps,
): AsyncGenerator<readonly Data[]> {
  const written = new Set<string>()
  for await (const batch of batches) {
    await flush()
    for await (const records of sides.records())
      for (const { change } of records) if (change.kind === 'write') written.add(change.key)
    const problem = sides.tableProblem(batch[0]?.table ?? '')
    if (problem !== null) throw new Error(problem)
    if (written.size > MAX_WRITTEN) throw new Error('too many rows were written meanwhile')
    const keys: Data[] = []
    for (const { key } of batch.filter((suspect) => !written.has(suspect.key))) {
      const found = await format.toSourceKey(key, open)
      if (found === null) throw new Error(`no delete event has the key ${key}: write a tombstone for it`)
      keys.push(found)
    }
    yield keys
  }
}

async function* inBatches(
  comparison: Comparison,
  isWanted: (suspect: Suspect) => boolean,
): AsyncGenerator<readonly Suspect[]> {
  let waiting: Suspect[] = []
  for await (const suspects of comparison.suspects()) {
    waiting = waiting.concat(suspects.filter(isWanted))
    while (waiting.length >= BATCH_KEYS) yield waiting.splice(0, BATCH_KEYS)
  }
  if (waiting.length > 0) yield waiting
}
