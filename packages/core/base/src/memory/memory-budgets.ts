// How a process divides the memory that it may use. Every cache, queue and buffer that clients can fill has its row here.
import { LIMIT_TABLE, overrideLimits } from './limits.ts'

const MIB = 2 ** 20
/** What a process needs without any load: Node, the code and its heap. */
const IDLE_BYTES = 128 * MIB
/** The part of the rest that is given to budgets. The other part is for partitions, connections and garbage, which have none. */
const BUDGETED_SHARE = 0.75
const MIN_BUDGET_BYTES = 2 * MIB

/** With less a node still starts, but a few busy clients can get it killed. */
export const MIN_NODE_BYTES: number = 256 * MIB
/** With this much a node has enough memory for its console and its schema registry, too. */
export const TYPICAL_NODE_BYTES: number = 512 * MIB

/** How many of each part run in a process. */
export interface MemoryUsers {
  readonly brokers?: number
  /** The brokers that have `remote.log.storage.url`. */
  readonly tieredBrokers?: number
  readonly logDirectories?: number
  readonly listeners?: number
  readonly controllers?: number
  readonly registries?: number
  readonly consoles?: number
}

interface Pool {
  /** Each part of this kind has such a pool. */
  readonly of: keyof MemoryUsers
  /** The size without a limit. */
  readonly bytes: number
  /** The share of all such pools together when memory is short, relative to the other rows. */
  readonly weight: number
}

const pool = (of: Pool['of'], bytes: number, weight: number): Pool => ({ of, bytes, weight })

const FETCH_BUFFER_BYTES = LIMIT_TABLE.fetchPieceBytes.value
const SESSION_PARTITION_BYTES = 400
const REMOTE_INDEX_KINDS = 3
/** An upload to S3 buffers about 32 MiB, and there is a retry for every two uploads. */
const UPLOAD_BYTES = 48 * MIB
/** A parsed schema takes about this much for each character of its text. */
const PARSED_CHARACTER_BYTES = 16
const QUERY = { count: 4, bytes: 500e6, minBytes: 250e6 }
/** The size of a query's process includes Node's program, which it shares with the console. */
const SHARED_PROGRAM_BYTES = 40e6
const RESULT = { count: 100, bytes: 5e6, minBytes: 2.5e6 }
/** Searches, queries and pages. */
const READER = { count: 16, bytes: 32 * MIB, minBytes: 2 * MIB }
const PAGE_BYTES = 8e6

const POOLS = {
  tailCache: pool('logDirectories', LIMIT_TABLE.tailCacheBytes.value, 4),
  indexCache: pool('logDirectories', LIMIT_TABLE.indexCacheBytes.value, 2),
  journalBacklog: pool('logDirectories', LIMIT_TABLE.journalBacklogBytes.value, 4),
  compactionKeys: pool('logDirectories', 128 * MIB, 5),
  /** Half of it is for requests that wait for others. */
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

/** Limits that clients and users can observe, unlike those of `LIMITS`. An explicit setting takes precedence. */
export interface Budgets {
  /** The requests of a listener, and as much again for those that wait for others. */
  readonly requestBytes: number
  /** The keys of the log that a directory compacts. */
  readonly compactionKeyBytes: number
  /** The decisions that an authorizer caches. */
  readonly decisionBytes: number
  /** The subscriptions and assignments of all members of groups. */
  readonly groupMemberBytes: number
  /** The requests that are kept until it is known what they have changed. */
  readonly lateChangeBytes: number
  /** The texts of all schemas of a registry. */
  readonly schemaCharacters: number
  /** The texts of the schemas whose parsed form a registry caches. */
  readonly parsedSchemaCharacters: number
  /** The queries of a console that have a process at the same time. */
  readonly parallelQueries: number
  /** The process of one query. */
  readonly queryMemoryBytes: number
  readonly parallelSearches: number
  /** The results of queries that a console keeps, and as many of searches. */
  readonly keptResults: number
  /** The rows of one query, or the records that one search has found. */
  readonly resultBytes: number
  /** The records of one page. */
  readonly pageBytes: number
  /** The fetched records that one query, search or page holds. */
  readonly readAheadBytes: number
}

const UNLIMITED = Object.fromEntries(Object.entries(POOLS).map(([name, { bytes }]) => [name, bytes])) as MemoryPools
const current = computeBudgets(UNLIMITED)

/** The current budgets. Read one where it is used, and do not copy it into a constant of a module. */
export const BUDGETS: Budgets = current

/** Divides the memory of a process by the weights of its pools. No pool gets more than without a limit; what it leaves goes to the others. */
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

/** Sets `BUDGETS` and the sizes in `LIMITS` for the whole process, until the result is disposed. Call it before the parts are created. */
export function limitMemory(limitBytes: number, users: MemoryUsers): Disposable {
  const pools = divideMemory(limitBytes, users)
  const before = { ...current }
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
      Object.assign(current, before)
      limits[Symbol.dispose]()
    },
  }
}

/** What V8's heap may take in a process with this limit. */
export interface HeapBudget {
  /** Half of the memory, which is also what Node chooses for a process that has a container to itself. */
  readonly maxBytes: number
  /** How much garbage may gather before a full collection, relative to what the last one left. */
  readonly growingPercent: number
}

/** The heap holds many of the pools, so it is not one of them. */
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

/** A small pool has fewer parts, so that each is still of use. */
function split(poolBytes: number, max: typeof QUERY, minCount: number): { count: number; bytes: number } {
  const count = clamp(minCount, poolBytes / max.minBytes, max.count)
  return { count, bytes: Math.min(max.bytes, Math.floor(poolBytes / count)) }
}

function clamp(min: number, value: number, max: number): number {
  return Math.floor(Math.min(max, Math.max(min, value)))
}
