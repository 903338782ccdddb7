import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { FetchResponse } from '@millrace/protocol'
import { EARLIEST, listOffsetsWhereLed } from '../cluster/list-offsets.ts'
import { fetchRecords } from '../consumer/fetch-requests.ts'
import { ProtocolError } from '../errors.ts'
import { BatchReader, extentOf } from '../records/batch-reader.ts'
import { nameOf, type TopicPartition } from '../records/topic-partition.ts'
import { type AdminCall, offsetRules } from './calls.ts'

/** The requests to each leader in one call. */
const MAX_ROUNDS = 8
/** Enough for a few markers. A broker returns one larger batch in each answer. */
const FIRST_BYTES = 1024
/** Of an answer. */
const MAX_BYTES = 1024 * 1024

/** Where a consumer of committed records that begins at some offset gets its first one. */
export interface FirstRecord {
  /** It gets none before this offset. */
  readonly offset: number
  /**
   * `found`: it gets one there. `open`: a later call may come further, because the log ends here, a transaction is open, or there was too much to read. `denied`: this
   * client may not read the topic.
   */
  readonly state: 'found' | 'open' | 'denied'
}

interface Search extends TopicPartition {
  next: number
  state: FirstRecord['state']
  /** Nothing more can be found out in this call. */
  isOver: boolean
}

/** Reads behind these offsets, past deleted records, markers of transactions, aborted records and what compaction has removed. */
export async function firstRecords(
  call: AdminCall,
  places: readonly (TopicPartition & { readonly offset: number })[],
): Promise<readonly FirstRecord[]> {
  const partitions = new Map(places.map(({ topic, partition }) => [nameOf({ topic, partition }), { topic, partition }]))
  const queries = Array.from(partitions.values(), (place) => ({ ...place, timestamp: EARLIEST }))
  const found = await listOffsetsWhereLed(call.cluster, queries, offsetRules(call))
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
    // An answer does not say for which offset it is, so a request names each partition once.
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
    const answer = await fetchRecords({ cluster, pool: call.pool }, question, {
      maxWaitMs: 0,
      minBytes: 0,
      maxPartitionBytes,
      committedOnly: true,
    }).catch((error: Error) => call.outcomeOf(error))
    // What is known so far is still true.
    if (answer instanceof Error) return
    const answers = new Map(
      answer.responses.flatMap(({ topic, partitions }) =>
        partitions.map((data) => [nameOf({ topic, partition: data.partitionIndex }), data] as const),
      ),
    )
    for (const search of open) advance(search, answers.get(nameOf(search)))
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
    // A consumer stops at a damaged batch, too.
    if (!(error instanceof ProtocolError)) throw error
    search.state = 'found'
  }
  search.isOver = search.state === 'found' || search.next >= below
}
