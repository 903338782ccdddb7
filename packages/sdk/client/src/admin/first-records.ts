import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { FetchResponse } from '@millrace/protocol'
import { EARLIEST, listOffsetsWhereLed } from '../cluster/list-offsets.ts'
import { fetchRecords } from '../consumer/fetch-requests.ts'
import { ProtocolError } from '../errors.ts'
import { BatchReader, extentOf } from '../records/batch-reader.ts'
import { nameOf, type TopicPartition } from '../records/topic-partition.ts'
import { type AdminCall, offsetOptions } from './calls.ts'

/** The maximum number of requests to each leader in one call. */
const MAX_ROUNDS = 8
/** Enough for a few markers. A broker returns one larger batch in each response. */
const FIRST_BYTES = 1024
/** The size limit of a response. */
const MAX_BYTES = 1024 * 1024

/** Where a `read_committed` consumer that starts at a given offset gets its first record. */
export interface FirstRecord {
  /** It gets no record before this offset. */
  readonly offset: number
  /**
   * `found`: there is a record at `offset`. `open`: a later call may get further, because the log ends here, a transaction is open, or there was too much to read. `denied`: this
   * client is not authorized to read the topic.
   */
  readonly state: 'found' | 'open' | 'denied'
}

interface Search extends TopicPartition {
  next: number
  state: FirstRecord['state']
  /** This call can make no further progress. */
  isOver: boolean
}

/** Reads from these offsets, skipping deleted records, transaction markers, aborted records and compaction gaps. */
export async function firstRecords(
  call: AdminCall,
  places: readonly (TopicPartition & { readonly offset: number })[],
): Promise<readonly FirstRecord[]> {
  const partitions = new Map(places.map(({ topic, partition }) => [nameOf({ topic, partition }), { topic, partition }]))
  const queries = Array.from(partitions.values(), (place) => ({ ...place, timestamp: EARLIEST }))
  const found = await listOffsetsWhereLed(call.cluster, queries, offsetOptions(call))
  const starts = new Map(queries.map((query, at) => [nameOf(query), found[at]?.offset ?? null]))
  const searches = new Map<string, Search>()
  const asked = places.map(({ topic, partition, offset }) => {
    const start = starts.get(nameOf({ topic, partition })) ?? null
    const next = Math.max(offset, start ?? 0)
    const key = `${nameOf({ topic, partition })}/${next}`
    const search: Search = searches.get(key) ?? { topic, partition, next, state: 'open', isOver: start === null }
    searches.set(key, search)
    return search
  })
  const byLeader = Map.groupBy(searches.values(), ({ topic, partition }) => call.cluster.leader(topic, partition))
  await Promise.all(Array.from(byLeader, ([leader, some]) => searchAt(call, leader, some)))
  return asked.map(({ next, state }) => ({ offset: next, state }))
}

async function searchAt(call: AdminCall, leader: number, searches: readonly Search[]): Promise<void> {
  const { cluster, rules } = call
  for (let round = 0; round < MAX_ROUNDS && !rules.signal.aborted; round++) {
    // A response does not include the requested offset, so a request lists each partition once.
    const open = Array.from(
      Map.groupBy(
        searches.filter(({ isOver }) => !isOver),
        nameOf,
      ).values(),
      ([first]) => first as Search,
    )
    if (open.length === 0) return
    const positions = open.map((search) => ({ ...search, topicId: ZERO_UUID }))
    const maxPartitionBytes = round === 0 ? FIRST_BYTES : Math.max(FIRST_BYTES, MAX_BYTES / open.length)
    const question = { leader, positions, maxBytes: MAX_BYTES }
    const response = await fetchRecords({ cluster, pool: call.pool }, question, {
      maxWaitMs: 0,
      minBytes: 0,
      maxPartitionBytes,
      committedOnly: true,
    }).catch((error: Error) => call.outcomeOf(error))
    // The results so far are still valid.
    if (response instanceof Error) return
    const responses = new Map(
      response.responses.flatMap(({ topic, partitions }) =>
        partitions.map((data) => [nameOf({ topic, partition: data.partitionIndex }), data] as const),
      ),
    )
    for (const search of open) advance(search, responses.get(nameOf(search)))
  }
}

type Fetched = FetchResponse['responses'][number]['partitions'][number]

function advance(search: Search, data: Fetched | undefined): void {
  if (data?.errorCode !== ErrorCode.NONE) {
    if (data?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) search.state = 'denied'
    search.isOver = true
    return
  }
  const { topic, partition, next: from } = search
  const { records, lastStableOffset: below, abortedTransactions } = data
  const bytes = records?.subarray(0, extentOf(records).bytes) ?? new Uint8Array()
  const reader = new BatchReader(bytes, { topic, partition, from, below, aborted: abortedTransactions ?? [] })
  try {
    while (!reader.done && search.state === 'open') {
      const [first] = reader.read()
      search.next = first?.offset ?? reader.next
      if (first !== undefined) search.state = 'found'
    }
  } catch (error) {
    // A consumer stops at a corrupt batch, too.
    if (!(error instanceof ProtocolError)) throw error
    search.state = 'found'
  }
  search.isOver = search.state === 'found' || search.next >= below
}
