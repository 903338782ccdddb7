import { argument, ErrorCode, MillraceError } from '@millrace/base'
import type { Cluster } from '../cluster/cluster.ts'
import { KafkaError } from '../errors.ts'
import { abortSignal, callback, check, nonEmpty, topicName } from '../options.ts'
import { rethrowNeeding } from '../security/authorization-error.ts'
import { Causes } from './causes.ts'
import { Selection } from './selection.ts'
import { sendBack } from './send-back.ts'
import { SentOffsets } from './sent-offsets.ts'
import type { Call, ClientDeps } from './topic-scan.ts'
import type {
  DeadLetter,
  DeadLetterList,
  DeadLetterOptions,
  DeadLetterPosition,
  SendBackOptions,
  SendBackResult,
} from './types.ts'

const { flag, listOf, numberAtLeast, objectOf, optional, integerAtLeast } = argument

const POSITION = objectOf<DeadLetterPosition>(
  'an object such as { partition: 0, offset: 7 }',
  { partition: integerAtLeast(0), offset: integerAtLeast(0) },
  { open: true },
)
const COMMON = {
  cause: optional(nonEmpty),
  since: optional(numberAtLeast(0)),
  until: optional(numberAtLeast(0)),
  at: optional(POSITION),
  except: optional(listOf(POSITION, 'a list of positions')),
  onProgress: optional(callback),
  signal: optional(abortSignal),
}
const READ = objectOf<{ topic: string; options: unknown }>('arguments', {
  topic: topicName,
  options: objectOf<DeadLetterOptions>('an options object', {
    ...COMMON,
    origin: optional(topicName),
    last: optional(integerAtLeast(1)),
  }),
})
const SEND_BACK = objectOf<{ topic: string; options: unknown }>('arguments', {
  topic: topicName,
  options: objectOf<SendBackOptions>("options, such as { origin: 'orders' }", {
    ...COMMON,
    origin: topicName,
    dryRun: optional(flag),
    allGroups: optional(flag),
    overwrite: optional(flag),
    rate: optional(numberAtLeast(0.001)),
    endOffsets: optional(listOf(integerAtLeast(0), 'a list of offsets')),
  }),
})

/**
 * Reads dead letter topics and sends their records back. It understands the dead letters of group consumers,
 * connectors, streams, Kafka Connect, Spring for Apache Kafka and share groups. Each call reads only the records that
 * were committed when the call began.
 */
export class DeadLetters {
  private readonly client: ClientDeps
  private readonly cluster: Cluster

  constructor(client: ClientDeps, cluster: Cluster) {
    this.client = client
    this.cluster = cluster
  }

  /** Counts the dead letters of a topic by cause. */
  async list(topic: string, options: DeadLetterOptions = {}): Promise<DeadLetterList> {
    check('deadLetters.list', READ, { topic, options })
    const { batches, unread, sentUnknown } = await this.open(topic, options)
    const causes = new Causes()
    for await (const letters of batches) for (const letter of letters) causes.add(letter)
    return { topic, ...causes.summary(), unread, sentUnknown }
  }

  /** The dead letters of a topic, in offset order within each partition. */
  async *read(topic: string, options: DeadLetterOptions = {}): AsyncGenerator<DeadLetter, void, undefined> {
    check('deadLetters.read', READ, { topic, options })
    for await (const letters of (await this.open(topic, options)).batches) yield* letters
  }

  /**
   * Sends dead letters back to their origin topic, with their key, value and headers. `read_committed` consumers
   * receive each record exactly once. The topic `TOPIC.sent-back` records which dead letters were sent, so the call can
   * be repeated after any error and with any filter.
   *
   * If the origin topic rejects a record, the call stops and resolves with `rejected`. The call rejects with
   * `MillraceError` if the origin is internal or does not exist, if several groups read it and `allGroups` is not set,
   * if the progress in `TOPIC.sent-back` was lost, or if a concurrent `sendBack` call takes over.
   */
  async sendBack(topic: string, options: SendBackOptions): Promise<SendBackResult> {
    check('deadLetters.sendBack', SEND_BACK, { topic, options })
    return sendBack(this.callWith(options), topic, options)
  }

  private async open(
    topic: string,
    options: DeadLetterOptions,
  ): Promise<{ batches: AsyncIterable<readonly DeadLetter[]> } & Pick<DeadLetterList, 'unread' | 'sentUnknown'>> {
    const call = this.callWith(options)
    const source = await this.client.admin.describeTopic(topic, call.options).catch(rethrowNeeding('read'))
    const selection = await Selection.of(call, source, options)
    const sent = new SentOffsets(call, source)
    const sentUnknown = await sent.load().then(() => null, whyUnreadable)
    async function* batches(): AsyncGenerator<readonly DeadLetter[], void, undefined> {
      for await (const selected of selection.batches(sent)) {
        yield selected.map(({ letter }) => letter)
        options.onProgress?.({ read: selection.read, total: selection.total, sent: 0 })
      }
    }
    return { batches: batches(), unread: selection.unread, sentUnknown }
  }

  private callWith({ signal }: Pick<DeadLetterOptions, 'signal'>): Call {
    return { client: this.client, cluster: this.cluster, options: signal === undefined ? {} : { signal } }
  }
}

const UNREADABLE: ReadonlySet<unknown> = new Set([
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  'STORE_DAMAGED',
])

/**
 * Returns a message that explains why the topic `TOPIC.sent-back` cannot be read, or rethrows an unexpected error. Dead
 * letters can still be inspected without that topic.
 */
function whyUnreadable(error: unknown): string {
  if ((error instanceof KafkaError || error instanceof MillraceError) && UNREADABLE.has(error.code))
    return error.message
  throw error
}
