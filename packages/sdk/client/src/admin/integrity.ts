import { argument, ErrorCode } from '@millrace/base'
import { DescribeIntegrityApi } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { isUnsupported, KafkaError } from '../errors.ts'
import { callback, check } from '../options.ts'
import { limits, namedArguments, OPTIONS, options as callOptions } from './arguments.ts'
import type { AdminCalls, CallOptions } from './calls.ts'
import { unwrapOne } from './outcomes.ts'
import { type PartitionVerification, TopicVerification, type VerificationProgress } from './topic-verification.ts'
import { describeTopics } from './topics.ts'

/** The options of `integrity.verify`. */
export interface VerifyTopicOptions extends CallOptions {
  /** The partitions to verify. By default all are. */
  readonly partitions?: readonly number[]
  /** Called several times a second while the brokers read. */
  readonly onProgress?: (progress: VerificationProgress) => void
}

/** The first damaged offsets of a segment, from `offset` to before `below`. */
export interface DamagedSegment {
  /** The topic, or null if this user may not describe it. */
  readonly topic: string | null
  readonly partition: number
  readonly offset: number
  readonly below: number
}

/** What a broker has scrubbed and repaired. */
export interface BrokerIntegrity {
  readonly broker: number
  /** The broker's `log.scrub.interval.ms`, which is 0 if it does not scrub in the background. */
  readonly intervalMs: number
  /** The longest time since a replica's last check, or since the broker first saw a replica that has had none. */
  readonly oldestCheckAgeMs: number
  /** The number of repairs since the broker started. `repaired` lists the last 20. */
  readonly repairedSegments: number
  readonly repaired: readonly (DamagedSegment & { readonly ageMs: number })[]
  /** The number of segments that await a repair. `damaged` lists at most 20. */
  readonly damagedSegments: number
  readonly damaged: readonly DamagedSegment[]
}

/** Finds and repairs damage on the brokers' disks. Apache Kafka has no such requests. */
export class IntegrityAdmin {
  private readonly calls: AdminCalls

  constructor(calls: AdminCalls) {
    this.calls = calls
  }

  /**
   * Has the brokers read all replicas of a topic now, repair what is damaged, and compares the replicas. A replica that
   * cannot be reached is reported as unverified. The call needs the READ permission on the topic.
   */
  async verify(topic: string, options: VerifyTopicOptions = {}): Promise<readonly PartitionVerification[]> {
    check('admin.integrity.verify', VERIFY, { topic, options })
    return this.calls.run(options, async (call) => {
      const { partitions } = unwrapOne(await describeTopics(call, [topic]))
      const unknown = options.partitions?.find((partition) => partition >= partitions.length)
      if (unknown !== undefined)
        throw new KafkaError(
          ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
          `verification of topic ${topic}`,
          `the topic has no partition ${unknown}`,
        )
      const chosen = partitions.filter(({ partition }) => options.partitions?.includes(partition) ?? true)
      return new TopicVerification(call, topic, chosen).run(options.onProgress)
    })
  }

  /**
   * Describes what a broker has scrubbed and repaired. Returns null if it lacks this API, as Apache Kafka does.
   * The call needs the DESCRIBE permission on the cluster.
   */
  async describe(broker: number, options: CallOptions = {}): Promise<BrokerIntegrity | null> {
    check('admin.integrity.describe', DESCRIBE, { broker, options })
    const what = `the integrity of broker ${broker}`
    try {
      const response = await this.calls.run(options, (call) =>
        call.retry(what, () => call.sendToBroker(broker, DescribeIntegrityApi, {})),
      )
      checkResponse(response, what)
      const { errorCode: _code, errorMessage: _message, ...status } = response
      return { broker, ...status }
    } catch (error) {
      if (isUnsupported(error)) return null
      throw error
    }
  }
}

const DESCRIBE = namedArguments({ broker: argument.integerAtLeast(0), options: callOptions })
const { integerAtLeast, listOf, objectOf, optional, text } = argument
const VERIFY = namedArguments({
  topic: text,
  options: optional(
    objectOf<VerifyTopicOptions>(OPTIONS, {
      ...limits,
      partitions: optional(listOf(integerAtLeast(0), 'a list of partition numbers')),
      onProgress: optional(callback),
    }),
  ),
})
