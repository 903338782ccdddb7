import type { Operation, Place } from '@millrace/history-checker'
import { ErrorCode, type Uuid, ZERO_UUID } from '@millrace/base'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'

/** The prefix of topics that are deleted and created again. Clients that expect to find their records again ignore them. */
export const RECURRING = '__recurring'
/** The group that commits offsets for these topics. It has no members. */
export const VISITORS = 'visitors'

/** Errors after which a request was certainly not executed. */
const REFUSED: ReadonlySet<number> = new Set([
  ErrorCode.TOPIC_ALREADY_EXISTS,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INVALID_REPLICATION_FACTOR,
  ErrorCode.NOT_CONTROLLER,
])

type Told = Pick<Operation, 'kind' | 'topic'> & Partial<Operation>

/** The topics of a run that are deleted and created again, and their history. */
export class RecurringTopics {
  /** The first topic is never deleted. */
  readonly names: readonly string[]
  /** From then on no topic is deleted, but missing ones are created. */
  readonly calmFromUs: number
  /** Apart from the history of the other clients, because a name does not identify a topic. */
  readonly history: Operation[] = []
  private offsets = 0
  private marks = 0

  constructor(count: number, calmFromUs: number) {
    this.names = Array.from({ length: count }, (_, at) => `${RECURRING}-${at}`)
    this.calmFromUs = calmFromUs
  }

  /** All partitions of these topics that the client knows. */
  viewsOf({ view }: SimClient): readonly PartitionView[] {
    return this.names.flatMap((name) => view.partitionsOf(name))
  }

  /** An offset that no other commit has, so that a response shows where it comes from. */
  newOffset(): number {
    return ++this.offsets
  }

  /** A setting that no other topic has. */
  newMark(): string {
    return String(++this.marks)
  }

  /** How often something rare has happened, for the paths in a report. */
  pathCounts(): Readonly<Record<string, number>> {
    const count = (which: (one: Operation) => boolean): number =>
      this.history.filter((one) => one.outcome === 'ok' && which(one)).length
    const created = count(({ asked }) => asked === 'create-topic')
    return {
      'topic created again': Math.max(0, created - this.names.length),
      'offsets committed in a transaction': count(
        ({ kind, transaction }) => kind === 'commit' && transaction?.outcome === 'committed',
      ),
    }
  }

  begin(client: SimClient, told: Told): Operation {
    const times = { invokedUs: client.nowUs, endedUs: Infinity }
    const operation: Operation = { client: client.name, ...times, outcome: 'info', partition: -1, values: [], ...told }
    this.history.push(operation)
    return operation
  }

  /** `error` is undefined if there was no response. */
  end(client: SimClient, operation: Operation, error: number | undefined): void {
    operation.endedUs = client.nowUs
    if (error !== undefined && error !== ErrorCode.NONE) operation.error = error
    operation.outcome = error === ErrorCode.NONE ? 'ok' : REFUSED.has(error ?? 0) ? 'fail' : 'info'
    if (error !== ErrorCode.NONE) client.view.doubt()
    const { kind, topic, partition, outcome, from, answer = from ?? -1 } = operation
    client.schedule.note(`${client.name} ${kind} ${topic}-${partition} ${outcome}`, answer)
  }
}

/** A partition in a request, which names the topic by its id or by its name. */
export interface NamedPlace extends Place {
  readonly topicId?: Uuid
}

/** Names the partition in one of both ways. */
export function placeOf({ topic, topicId, partition }: PartitionView, byId: boolean): NamedPlace {
  return byId ? { topic, partition, topicId } : { topic, partition }
}

interface TopicFields<P> {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: P[]
}

/** Groups partitions by their topic, as requests need them. */
export function byTopic<N extends NamedPlace, P>(
  places: readonly N[],
  fields: (place: N) => P,
): readonly TopicFields<P>[] {
  const topics = new Map<string, TopicFields<P>>()
  for (const place of places) {
    const { topic: name, topicId = ZERO_UUID } = place
    const known = topics.get(name)
    if (known === undefined) topics.set(name, { name, topicId, partitions: [fields(place)] })
    else known.partitions.push(fields(place))
  }
  return [...topics.values()]
}

/** Finds the part of a response for a partition. */
export function answerTo<A extends { readonly partitionIndex: number }>(
  topics: readonly { readonly name: string; readonly topicId: Uuid; readonly partitions: readonly A[] }[] | undefined,
  { topic, topicId, partition }: NamedPlace,
): A | undefined {
  return topics
    ?.find((told) => (topicId === undefined ? told.name === topic : told.topicId === topicId))
    ?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
}
