// Plans the erasure of keys as people name them: in every byte form, and in every topic that holds copies of them.
import {
  asBuffer,
  isQueueDeadLetterTopic,
  isRetryTopic,
  ownerOf,
  scheduleTopic,
  undeliverableTopic,
} from '@millrace/base'
import {
  type Client,
  type ConsumedRecord,
  deadLetterTopic,
  type ErasureSelection,
  findAuthorizationError,
  retryTopic,
} from '@millrace/client'
import {
  findConsumerGroups,
  keyAsText,
  keyMeaning,
  prefixTest,
  selectedKey,
  toSelections,
} from '@millrace/client/internal'

/** What a user wants to erase. */
export interface ErasureRequest {
  readonly topics: readonly string[]
  /** The dead letter topics whose names applications have chosen. */
  readonly deadLetterTopics: readonly string[]
  readonly keys: readonly Uint8Array[]
  readonly prefixes: readonly Uint8Array[]
  /**
   * Decodes the keys that have a schema to JSON. An entry is null for a key without one, and an error if decoding has
   * failed. Without this function, keys are compared only as bytes.
   */
  readonly decodeKeys?: (records: readonly ConsumedRecord[]) => Promise<readonly (string | Error | null)[]>
  /** Further bytes of the keys, by the topic that has them in that format. */
  readonly encodedKeys?: ReadonlyMap<string, readonly Uint8Array[]>
  /** Topics that need no search, because they are erased already. Their retry and dead letter topics do. */
  readonly erased?: readonly string[]
  /** Called after each batch of records that was read. */
  readonly onProgress?: (topic: string, records: number) => void
}

/** The erasures of one topic, and what a search has found for them. */
export interface PlannedErasure {
  readonly topic: string
  readonly selections: readonly ErasureSelection[]
  readonly records: number
  /** The number of records whose keys could not be decoded, and may be other forms of the wanted keys. */
  readonly undecodable: number
}

export interface ErasurePlan {
  /** In the order in which records travel, so that none moves from a later topic into one that is erased already. */
  readonly erasures: readonly PlannedErasure[]
  /** The retry and dead letter topics of groups that this user may not read, and that are not known to be related. */
  readonly unchecked: readonly string[]
  /** The streams applications that read the topics, and may have the keys in their state. */
  readonly applications: readonly string[]
  /** The request's keys and prefixes that no record has. They may be mistyped. */
  readonly unmatched: ReadonlySet<Uint8Array>
}

type Target = Pick<ErasureSelection, 'topic' | 'keyHeader' | 'headers'>

const SCHEDULED_KEY = 'millrace-deliver-key'
/** The headers in which retries, and the dead letters of Millrace, Kafka and Spring, name their original topic. */
const ORIGIN_HEADERS = [
  'millrace-retry-topic',
  'millrace-topic',
  'millrace-key-topic',
  '__connect.errors.topic',
  '__dlq.errors.topic',
  'kafka_dlt-original-topic',
  'kafka_original-topic',
]
const SHARE_DEAD_LETTERS = 'errors.deadletterqueue.topic.name'

/** Reads the topics and their companions, and changes nothing. */
export async function planErasure(client: Client, request: ErasureRequest): Promise<ErasurePlan> {
  await client.admin.describeTopics([...request.topics, ...request.deadLetterTopics])
  const existing = new Set((await client.admin.listTopics()).map(({ name }) => name))
  const ofGroups = [...existing].filter(
    (name) => (isRetryTopic(name) || isQueueDeadLetterTopic(name)) && ownerOf(name) === null,
  )
  const withCompanions = (target: Target): Target[] =>
    [
      { ...target, topic: scheduleTopic(target.topic), keyHeader: SCHEDULED_KEY },
      target,
      { ...target, topic: undeliverableTopic(target.topic) },
    ].filter(({ topic }) => existing.has(topic))
  const erasures: PlannedErasure[] = []
  const [unchecked, applications] = [new Set<string>(), new Set<string>()]
  const unmatched = new Set([...request.keys, ...request.prefixes])
  const wanted = { ...request, unmatched }
  for (const origin of request.topics) {
    if (request.erased?.includes(origin) !== true)
      for (const target of withCompanions({ topic: origin })) erasures.push(await search(client, target, wanted))
    const headers = Object.fromEntries(ORIGIN_HEADERS.map((name) => [name, origin]))
    const { groups } = await findConsumerGroups({ client, options: {} }, origin)
    for (const group of groups) if (existing.has(`${group}-topology`)) applications.add(group)
    const related = new Set([...request.deadLetterTopics, ...(await topicsOfGroups(client, groups))])
    for (const topic of new Set([...ofGroups, ...related]))
      try {
        const found: Search[] = []
        for (const target of withCompanions({ topic, headers })) found.push(await search(client, target, wanted))
        // A group may have been deleted, and have left its dead letters behind.
        if (related.has(topic) || found.some(({ hasOrigin }) => hasOrigin)) erasures.push(...found)
      } catch (error) {
        if (related.has(topic) || findAuthorizationError(error) === null) throw error
        unchecked.add(topic)
      }
  }
  return { erasures, unchecked: [...unchecked], applications: [...applications], unmatched }
}

/** The names of the retry and dead letter topics of some groups. They need not exist. */
async function topicsOfGroups(client: Client, groups: readonly string[]): Promise<readonly string[]> {
  const configured = async (name: string): Promise<string[]> => {
    const [entries = []] = await client.admin.configs.describe([{ type: 'group', name }]).catch((error: unknown) => {
      if (findAuthorizationError(error) === null) throw error
      return []
    })
    return entries.flatMap((entry) => (entry.name === SHARE_DEAD_LETTERS && entry.value ? [entry.value] : []))
  }
  const names: string[] = []
  for (const group of groups) names.push(retryTopic(group), deadLetterTopic(group), ...(await configured(group)))
  return names
}

interface Search extends PlannedErasure {
  /** Whether any record has the target's headers. */
  readonly hasOrigin: boolean
}

/** Also removes the keys and prefixes that it finds from `unmatched`. */
async function search(
  client: Client,
  target: Target,
  request: ErasureRequest & { readonly unmatched: Set<Uint8Array> },
): Promise<Search> {
  const { topic } = target
  const forms = new Map([...request.keys, ...(request.encodedKeys?.get(topic) ?? [])].map((key) => [latin1(key), key]))
  const [byBytes, byMeaning] = [finder(request, BY_BYTES), finder(request, BY_MEANING)]
  const counts = { read: 0, records: 0, undecodable: 0, hasOrigin: false }
  const consumer = client.consumer({
    assign: [{ topic }],
    until: 'end',
    committedOnly: false,
    onOutOfRange: 'earliest',
  })
  for await (const batch of consumer.batches()) {
    const records = batch.flatMap((record) => {
      const key = selectedKey(record, target)
      return key === null ? [] : [{ ...record, key }]
    })
    const decoded = await request.decodeKeys?.(records)
    for (const [at, { key, value }] of records.entries()) {
      const [bytes, text] = [latin1(key), decoded?.[at]]
      const meaning = text === undefined || text instanceof Error ? null : keyMeaning(text ?? keyAsText(key))
      const [exact, meant] = [byBytes(bytes), meaning === null ? [] : byMeaning(meaning)]
      const isSelected = exact.length > 0 || forms.has(bytes)
      const isOtherForm = !isSelected && meant.length > 0
      for (const item of [...exact, ...meant]) request.unmatched.delete(item)
      if (isOtherForm) forms.set(bytes, Uint8Array.from(key))
      if ((isSelected || isOtherForm) && value !== null) counts.records++
      if (!isSelected && text instanceof Error) counts.undecodable++
      counts.hasOrigin = true
    }
    request.onProgress?.(topic, (counts.read += batch.length))
  }
  const { records, undecodable, hasOrigin } = counts
  return {
    topic,
    selections: toSelections(target, [...forms.values()], request.prefixes),
    records,
    undecodable,
    hasOrigin,
  }
}

interface Comparison {
  readonly toText: (key: Uint8Array) => string
  readonly toTest: (prefix: Uint8Array) => (text: string) => boolean
}

const BY_BYTES: Comparison = {
  toText: latin1,
  toTest(prefix) {
    const start = latin1(prefix)
    return (text) => text.startsWith(start)
  },
}
const BY_MEANING: Comparison = {
  toText: (key) => keyMeaning(keyAsText(key)),
  toTest: (prefix) => prefixTest(keyAsText(prefix)),
}

/** Returns a function that finds the request's keys and prefixes which match a text. */
function finder(
  { keys, prefixes }: ErasureRequest,
  { toText, toTest }: Comparison,
): (text: string) => readonly Uint8Array[] {
  const whole = Map.groupBy(keys, toText)
  const starts = prefixes.map((prefix) => ({ prefix, matches: toTest(prefix) }))
  return (text) => [
    ...(whole.get(text) ?? []),
    ...starts.filter(({ matches }) => matches(text)).map(({ prefix }) => prefix),
  ]
}

function latin1(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('latin1')
}
