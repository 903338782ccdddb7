// Divides a process's memory into budgets. Every cache, queue and buffer that clients can fill is listed here.
import { LIMIT_TABLE, overrideLimits } from './limits.ts'

const MIB = 2 ** 20
/** The memory of an idle process: Node, the code and its heap. */
const IDLE_BYTES = 128 * MIB
/**
 * The fraction of memory above `IDLE_BYTES` that goes to budgets. The rest is for partitions, connections and garbage,
 * which have no budget.
 */
const BUDGETED_SHARE = 0.75
const MIN_BUDGET_BYTES = 2 * MIB

/**
 * The recommended minimum memory of a node. It still starts with less, but a few busy clients can make it run out of
 * memory.
 */
export const MIN_NODE_BYTES: number = 256 * MIB
/** Enough memory for a node that also runs the console and the schema registry. */
export const TYPICAL_NODE_BYTES: number = 512 * MIB

/** How many instances of each component run in a process. */
export interface MemoryUsers {
  readonly brokers?: number
  /** The number of brokers with `remote.log.storage.url` set. */
  readonly tieredBrokers?: number
  readonly logDirectories?: number
  readonly listeners?: number
  readonly controllers?: number
  readonly registries?: number
  readonly consoles?: number
}

interface Pool {
  /** The kind of component that owns the pool. Each instance has its own pool. */
  readonly of: keyof MemoryUsers
  /** The pool's size when memory is unlimited. */
  readonly bytes: number
  /** The relative share of memory that all pools of this kind get together when memory is short. */
  readonly weight: number
}

const pool = (of: Pool['of'], bytes: number, weight: number): Pool => ({ of, bytes, weight })

const FETCH_BUFFER_BYTES = LIMIT_TABLE.fetchPieceBytes.value
const SESSION_PARTITION_BYTES = 400
const REMOTE_INDEX_KINDS = 3
/**
 * The memory to reserve for each parallel upload. An S3 upload buffers about 32 MiB. The value is 50% higher because
 * one extra retry may run for every two uploads.
 */
const UPLOAD_BYTES = 48 * MIB
/** The approximate memory of a parsed schema, in bytes per character of its text. */
const PARSED_CHARACTER_BYTES = 16
const QUERY = { count: 4, bytes: 500e6, minBytes: 250e6 }
/**
 * The size of the Node executable. It shows up in each query process's memory use, but takes no extra memory because it
 * is shared with the console's process. Each query's memory limit is therefore raised by this amount.
 */
const SHARED_PROGRAM_BYTES = 40e6
const RESULT = { count: 100, bytes: 5e6, minBytes: 2.5e6 }
/** The number and size of the read buffers for searches, queries and pages of records. */
const READER = { count: 16, bytes: 32 * MIB, minBytes: 2 * MIB }
const PAGE_BYTES = 8e6

const POOLS = {
  tailCache: pool('logDirectories', LIMIT_TABLE.tailCacheBytes.value, 4),
  indexCache: pool('logDirectories', LIMIT_TABLE.indexCacheBytes.value, 2),
  journalBacklog: pool('logDirectories', LIMIT_TABLE.journalBacklogBytes.value, 4),
  compactionKeys: pool('logDirectories', 128 * MIB, 5),
  /** Half of this pool is reserved for requests that are waiting for records, followers or group members. */
  requests: pool('listeners', 512 * MIB, 12),
  responses: pool('listeners', LIMIT_TABLE.responseBudgetBytes.value, 10),
  decisions: pool('listeners', 32 * MIB, 1),
  fetchBuffers: pool('brokers', LIMIT_TABLE.fetchBuffers.value * FETCH_BUFFER_BYTES, 3),
  fetchSessions: pool('brokers', LIMIT_TABLE.fetchSessionPartitions.value * SESSION_PARTITION_BYTES, 2),
  shareCache: pool('brokers', LIMIT_TABLE.shareCacheBytes.value, 1),
  groupMembers: pool('brokers', 256 * MIB, 3),
  lateChanges: pool('brokers', 64 * MIB, 1),
  remoteChunks: pool('tieredBrokers', LIMIT_TABLE.remoteChunkMemoryBytes.value, 6),
  remoteIndexes: pool('tieredBrokers', REMOTE_INDEX_KINDS * LIMIT_TABLE.remoteIndexBytes.value, 2),
  uploads: pool('tieredBrokers', LIMIT_TABLE.uploads.value * UPLOAD_BYTES, 8),
  raftTail: pool('controllers', LIMIT_TABLE.raftTailBytes.value, 1),
  metadataHistory: pool('controllers', LIMIT_TABLE.metadataHistoryBytes.value, 1),
  schemas: pool('registries', 512 * MIB, 4),
  parsedSchemas: pool('registries', 16 * MIB * PARSED_CHARACTER_BYTES, 2),
  queries: pool('consoles', QUERY.count * QUERY.bytes, 36),
  results: pool('consoles', RESULT.count * RESULT.bytes, 5),
  readers: pool('consoles', READER.count * READER.bytes, 5),
} satisfies Record<string, Pool>

/** The size of each pool in bytes. */
export type MemoryPools = Readonly<Record<keyof typeof POOLS, number>>

/**
 * Memory limits whose effects clients and users can observe, whereas `LIMITS` affect only performance. An explicit
 * setting overrides the corresponding budget.
 */
export interface Budgets {
  /**
   * The memory for a listener's requests. Requests that are waiting for records, followers or group members have a
   * second budget of the same size.
   */
  readonly requestBytes: number
  /** The memory for compaction's key map, per log directory. */
  readonly compactionKeyBytes: number
  /** The size of an authorizer's decision cache. */
  readonly decisionBytes: number
  /** The memory for the subscriptions and assignments of all group members. */
  readonly groupMemberBytes: number
  /**
   * The memory for requests that timed out, but that the controller may still have applied. The broker keeps each
   * request until it knows which of the requested changes took effect.
   */
  readonly lateChangeBytes: number
  /** The maximum total length of a registry's schemas. */
  readonly schemaCharacters: number
  /** The maximum total length of the schemas that a registry caches in parsed form. */
  readonly parsedSchemaCharacters: number
  /** How many query processes a console runs at the same time. */
  readonly parallelQueries: number
  /** The memory limit of one query process. */
  readonly queryMemoryBytes: number
  readonly parallelSearches: number
  /** How many query results a console keeps. It keeps the same number of search results. */
  readonly keptResults: number
  /** The maximum size of the result of one query or search. */
  readonly resultBytes: number
  /** The maximum size of one page of records. */
  readonly pageBytes: number
  /** How many bytes of fetched records one query, search or page may buffer. */
  readonly readAheadBytes: number
}

const UNLIMITED = Object.fromEntries(Object.entries(POOLS).map(([name, { bytes }]) => [name, bytes])) as MemoryPools
const current = computeBudgets(UNLIMITED)

/**
 * The current budgets. They can change, so read them at the point of use instead of copying them into module constants.
 */
export const BUDGETS: Budgets = current

let currentLimitBytes: number | null = null

/** Returns the memory limit that the budgets are sized for, or null if there is none. */
export function memoryLimitBytes(): number | null {
  return currentLimitBytes
}

/**
 * Divides a process's memory among its pools by weight. Each pool is capped at its default size, and the surplus goes
 * to the other pools.
 */
export function divideMemory(limitBytes: number, users: MemoryUsers): MemoryPools {
  const used = Object.entries(POOLS)
    .map(([name, { of, bytes, weight }]) => ({ name, bytes, weight, count: users[of] ?? 0 }))
    .filter(({ count }) => count > 0)
    .toSorted((a, b) => (a.count * a.bytes) / a.weight - (b.count * b.bytes) / b.weight)
  let leftBytes = (limitBytes - IDLE_BYTES) * BUDGETED_SHARE
  let leftWeight = used.reduce((sum, { weight }) => sum + weight, 0)
  const pools: Record<string, number> = { ...UNLIMITED }
  for (const { name, bytes, weight, count } of used) {
    const size = clamp(MIN_BUDGET_BYTES, (leftBytes * weight) / leftWeight / count, bytes)
    pools[name] = size
    leftBytes -= size * count
    leftWeight -= weight
  }
  return pools as MemoryPools
}

/**
 * Sets `BUDGETS` and the sizes in `LIMITS` for the whole process, until the result is disposed. Call it before creating
 * any component.
 */
export function limitMemory(limitBytes: number, users: MemoryUsers): Disposable {
  const pools = divideMemory(limitBytes, users)
  const [before, limitBefore] = [{ ...current }, currentLimitBytes]
  currentLimitBytes = limitBytes
  Object.assign(current, computeBudgets(pools))
  const limits = overrideLimits({
    tailCacheBytes: pools.tailCache,
    indexCacheBytes: pools.indexCache,
    journalBacklogBytes: pools.journalBacklog,
    responseBudgetBytes: pools.responses,
    fetchBuffers: Math.floor(pools.fetchBuffers / FETCH_BUFFER_BYTES),
    fetchSessionPartitions: Math.floor(pools.fetchSessions / SESSION_PARTITION_BYTES),
    shareCacheBytes: pools.shareCache,
    remoteChunkMemoryBytes: pools.remoteChunks,
    remoteIndexBytes: Math.floor(pools.remoteIndexes / REMOTE_INDEX_KINDS),
    uploads: Math.max(1, Math.floor(pools.uploads / UPLOAD_BYTES)),
    packBytes: Math.min(LIMIT_TABLE.packBytes.value, Math.max(2 * MIB, Math.floor(pools.uploads / 8))),
    raftTailBytes: pools.raftTail,
    metadataHistoryBytes: pools.metadataHistory,
  })
  return {
    [Symbol.dispose]: () => {
      currentLimitBytes = limitBefore
      Object.assign(current, before)
      limits[Symbol.dispose]()
    },
  }
}

/** The V8 heap limits for a process with a memory limit. */
export interface HeapBudget {
  /** The maximum heap size: half of the memory, as Node itself chooses for a process that is alone in its container. */
  readonly maxBytes: number
  /**
   * How much the heap may grow before the next full garbage collection, as a percentage of the heap's size after the
   * previous collection.
   */
  readonly growingPercent: number
}

/**
 * Returns the limits of the JavaScript heap for a process with this much memory. The heap is not one of the memory
 * pools, because many of those pools are allocated on the heap.
 */
export function heapBudget(limitBytes: number): HeapBudget {
  return { maxBytes: Math.floor(limitBytes / 2), growingPercent: clamp(30, limitBytes / (10 * MIB), 200) }
}

function computeBudgets(pools: MemoryPools): Budgets {
  const queries = split(pools.queries, QUERY, 1)
  const results = split(pools.results, RESULT, 12)
  const readers = split(pools.readers, READER, 4)
  return {
    requestBytes: Math.floor(pools.requests / 2),
    compactionKeyBytes: pools.compactionKeys,
    decisionBytes: pools.decisions,
    groupMemberBytes: pools.groupMembers,
    lateChangeBytes: pools.lateChanges,
    schemaCharacters: pools.schemas,
    parsedSchemaCharacters: Math.floor(pools.parsedSchemas / PARSED_CHARACTER_BYTES),
    parallelQueries: queries.count,
    queryMemoryBytes: Math.min(QUERY.bytes, queries.bytes + SHARED_PROGRAM_BYTES),
    parallelSearches: Math.floor(readers.count / 2),
    keptResults: Math.floor(results.count / 2),
    resultBytes: results.bytes,
    pageBytes: Math.min(PAGE_BYTES, readers.bytes),
    readAheadBytes: readers.bytes,
  }
}

/** Splits a pool into equal parts. A small pool gets fewer parts, so that each is still large enough to be useful. */
function split(poolBytes: number, max: typeof QUERY, minCount: number): { count: number; bytes: number } {
  const count = clamp(minCount, poolBytes / max.minBytes, max.count)
  return { count, bytes: Math.min(max.bytes, Math.floor(poolBytes / count)) }
}

function clamp(min: number, value: number, max: number): number {
  return Math.floor(Math.min(max, Math.max(min, value)))
}
