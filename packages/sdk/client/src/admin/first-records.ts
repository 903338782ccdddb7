import { ErrorCode, partitionKey, ZERO_UUID } from '@millrace/base'
import type { FetchResponse } from '@millrace/protocol'
import { EARLIEST, listAvailableOffsets } from '../cluster/list-offsets.ts'
import { fetchRecords } from '../consumer/fetch-requests.ts'
import { ProtocolError } from '../errors.ts'
import { BatchReader, measureBatches } from '../records/batch-reader.ts'
import { indexResults, type TopicPartition } from '../records/topic-partition.ts'
import { sleep } from '../world.ts'
import { type AdminCall, offsetOptions } from './calls.ts'

/** The maximum number of non-empty fetch responses that one call reads from each leader. */
const MAX_ROUNDS = 8
/**
 * The delays between retries of a fetch that is empty because the broker is still downloading remote records. Retries
 * are used instead of a long poll, which would block other admin calls.
 */
const PAUSES_MS = [50, 100, 200, 400, 500, 750]
/**
 * The initial fetch size per partition, enough for a few transaction markers. A larger batch can still be read, because
 * a broker may exceed the limit by one batch per response.
 */
const FIRST_BYTES = 1024
/** The size limit of a response. */
const MAX_BYTES = 1024 * 1024

/** Where a `read_committed` consumer that starts at a given offset gets its first record. */
export interface FirstRecord {
  /** The consumer receives no record before this offset. */
  readonly offset: number
  /**
   * The outcome of the search:
   * - `found`: there is a record at `offset`.
   * - `open`: no record was found yet, but a later call may find one. The search stopped at the log end, at an open
   *   transaction or at the read limit, or because remote storage was slow.
   * - `denied`: this client is not authorized to read the topic.
   */
  readonly state: 'found' | 'open' | 'denied'
  /** The record's timestamp in milliseconds since the Unix epoch, if it was found and could be read. */
  readonly timestamp?: number
}

interface Search extends TopicPartition {
  next: number
  state: FirstRecord['state']
  timestamp?: number
  /** Whether the search can make no further progress in this call. */
  isDone: boolean
  /**
   * How many empty fetch responses this search has received. Within a partition, the search with the lowest count goes
   * next. A search waiting for remote storage therefore does not delay the others.
   */
  emptyResponses: number
}

/**
 * Finds the first record at or after each offset, skipping deleted records, transaction markers, aborted records and
 * compaction gaps.
 */
export async function firstRecords(
  call: AdminCall,
  positions: readonly (TopicPartition & { readonly offset: number })[],
): Promise<readonly FirstRecord[]> {
  const partitions = new Map(
    positions.map(({ topic, partition }) => [partitionKey({ topic, partition }), { topic, partition }]),
  )
  const queries = Array.from(partitions.values(), (topicPartition) => ({ ...topicPartition, timestamp: EARLIEST }))
  const found = await listAvailableOffsets(call.cluster, queries, offsetOptions(call))
  const starts = new Map(queries.map((query, at) => [partitionKey(query), found[at]?.offset ?? null]))
  const searches = new Map<string, Search>()
  const requested = positions.map(({ topic, partition, offset }) => {
    const start = starts.get(partitionKey({ topic, partition })) ?? null
    const next = Math.max(offset, start ?? 0)
    const key = `${partitionKey({ topic, partition })}/${next}`
    const search: Search = searches.get(key) ?? {
      topic,
      partition,
      next,
      state: 'open',
      isDone: start === null,
      emptyResponses: 0,
    }
    searches.set(key, search)
    return search
  })
  const byLeader = Map.groupBy(searches.values(), ({ topic, partition }) => call.cluster.leader(topic, partition))
  await Promise.all(Array.from(byLeader, ([leader, some]) => searchAt(call, leader, some)))
  return requested.map(({ next, state, timestamp }) => ({
    offset: next,
    state,
    ...(timestamp !== undefined && { timestamp }),
  }))
}

async function searchAt(call: AdminCall, leader: number, searches: readonly Search[]): Promise<void> {
  const { cluster, retryPolicy } = call
  const pausesMs = [...PAUSES_MS]
  for (let round = 0; round < MAX_ROUNDS && !retryPolicy.signal.aborted;) {
    // Include each partition only once per fetch. Responses do not repeat the fetch offset, so two results for one
    // partition could not be told apart.
    const open = Array.from(
      Map.groupBy(
        searches.filter(({ isDone }) => !isDone).sort((a, b) => a.emptyResponses - b.emptyResponses),
        partitionKey,
      ).values(),
      ([first]) => first as Search,
    )
    if (open.length === 0) return
    const positions = open.map((search) => ({ ...search, topicId: ZERO_UUID }))
    const maxPartitionBytes = round === 0 ? FIRST_BYTES : Math.max(FIRST_BYTES, MAX_BYTES / open.length)
    const query = { broker: leader, positions, maxBytes: MAX_BYTES }
    const response = await fetchRecords({ cluster, pool: call.pool }, query, {
      maxWaitMs: 0,
      minBytes: 0,
      maxPartitionBytes,
      committedOnly: true,
    }).catch((error: Error) => call.toItemError(error))
    // On an error, stop and keep the results so far.
    if (response instanceof Error) return
    const responses = indexResults(response.responses)
    const waiting = open.filter((search) => !advance(search, responses.get(partitionKey(search))))
    for (const search of waiting) search.emptyResponses++
    if (waiting.length < open.length) round++
    else if (pausesMs.length === 0) return
    else await sleep(cluster.world, pausesMs.shift() as number, retryPolicy.signal)
  }
}

type Fetched = FetchResponse['responses'][number]['partitions'][number]

/** Advances a search with fetched data. Returns false if the search is still waiting for records. */
function advance(search: Search, data: Fetched | undefined): boolean {
  if (data?.errorCode !== ErrorCode.NONE) {
    if (data?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) search.state = 'denied'
    search.isDone = true
    return true
  }
  const { topic, partition, next: from } = search
  const { records, lastStableOffset: below, abortedTransactions } = data
  const bytes = records?.subarray(0, measureBatches(records).bytes) ?? new Uint8Array()
  const reader = new BatchReader(bytes, { topic, partition, from, below, aborted: abortedTransactions ?? [] })
  try {
    while (!reader.done && search.state === 'open') {
      const [first] = reader.read()
      search.next = first?.offset ?? reader.next
      if (first === undefined) continue
      search.state = 'found'
      search.timestamp = first.timestamp
    }
  } catch (error) {
    // A corrupt batch counts as found, because a consumer would stop there too.
    if (!(error instanceof ProtocolError)) throw error
    search.state = 'found'
  }
  search.isDone = search.state === 'found' || search.next >= below
  return search.isDone || (records?.length ?? 0) > 0
}
