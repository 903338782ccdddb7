import type { Operation, TopicPartition } from '@millrace/history-checker'
import { ErrorCode, type Uuid, ZERO_UUID } from '@millrace/base'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'

/**
 * The name prefix of the topics that are repeatedly deleted and recreated. The regular clients ignore these topics,
 * because those clients expect records to be kept.
 */
export const RECURRING = '__recurring'

/** Errors after which a request was certainly not executed. */
const REFUSED: ReadonlySet<number> = new Set([
  ErrorCode.TOPIC_ALREADY_EXISTS,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.INVALID_REPLICATION_FACTOR,
  ErrorCode.NOT_CONTROLLER,
])

type OperationFields = Pick<Operation, 'kind' | 'topic'> & Partial<Operation>

/** The topics of a run that are deleted and created again, and their history. */
export class RecurringTopics {
  /** The topic names. The first topic is never deleted. */
  readonly names: readonly string[]
  /** The time after which topics are no longer deleted. Missing topics are still created. */
  readonly calmFromUs: number
  /**
   * The operations on the recreated topics. They are kept out of the main history, whose checks assume that a name
   * always refers to the same topic.
   */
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

  /** Returns a unique offset to commit, so that a fetched offset can be traced to its commit. */
  newOffset(): number {
    return ++this.offsets
  }

  /**
   * Returns a unique value to put in a new topic's config, so that topics created under the same name can be told
   * apart.
   */
  newMark(): string {
    return String(++this.marks)
  }

  /** Counts the rare situations that occurred, for the run's report. */
  pathCounts(): Readonly<Record<string, number>> {
    const count = (which: (one: Operation) => boolean): number =>
      this.history.filter((operation) => operation.outcome === 'ok' && which(operation)).length
    const created = count(({ asked }) => asked === 'create-topic')
    return {
      'topic created again': Math.max(0, created - this.names.length),
      'offsets committed in a transaction': count(
        ({ kind, transaction }) => kind === 'commit' && transaction?.outcome === 'committed',
      ),
    }
  }

  begin(client: SimClient, fields: OperationFields): Operation {
    const times = { invokedUs: client.nowUs, endedUs: Infinity }
    const operation: Operation = {
      client: client.name,
      ...times,
      outcome: 'info',
      partition: -1,
      values: [],
      ...fields,
    }
    this.history.push(operation)
    return operation
  }

  /** Completes an operation. `error` is undefined if there was no response. */
  end(client: SimClient, operation: Operation, error: number | undefined): void {
    operation.endedUs = client.nowUs
    if (error !== undefined && error !== ErrorCode.NONE) operation.error = error
    operation.outcome = error === ErrorCode.NONE ? 'ok' : REFUSED.has(error ?? 0) ? 'fail' : 'info'
    if (error !== ErrorCode.NONE) client.view.invalidate()
    const { kind, topic, partition, outcome, from, answer = from ?? -1 } = operation
    client.schedule.note(`${client.name} ${kind} ${topic}-${partition} ${outcome}`, answer)
  }
}

/** A partition in a request, which names the topic by its id or by its name. */
export interface PartitionRef extends TopicPartition {
  readonly topicId?: Uuid
}

/** Refers to a partition by topic ID or by topic name. */
export function toPartitionRef({ topic, topicId, partition }: PartitionView, byId: boolean): PartitionRef {
  return byId ? { topic, partition, topicId } : { topic, partition }
}

interface TopicFields<P> {
  readonly name: string
  readonly topicId: Uuid
  readonly partitions: P[]
}

/** Groups partitions by their topic, as requests need them. */
export function byTopic<N extends PartitionRef, P>(
  partitions: readonly N[],
  fields: (topicPartition: N) => P,
): readonly TopicFields<P>[] {
  const topics = new Map<string, TopicFields<P>>()
  for (const topicPartition of partitions) {
    const { topic: name, topicId = ZERO_UUID } = topicPartition
    const known = topics.get(name)
    if (known === undefined) topics.set(name, { name, topicId, partitions: [fields(topicPartition)] })
    else known.partitions.push(fields(topicPartition))
  }
  return [...topics.values()]
}

/** Finds the part of a response for a partition. */
export function findPartitionResponse<A extends { readonly partitionIndex: number }>(
  topics: readonly { readonly name: string; readonly topicId: Uuid; readonly partitions: readonly A[] }[] | undefined,
  { topic, topicId, partition }: PartitionRef,
): A | undefined {
  return topics
    ?.find((fields) => (topicId === undefined ? fields.name === topic : fields.topicId === topicId))
    ?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
}
