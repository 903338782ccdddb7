// The topic through which an erasure reaches the workers of an application. See docs/internals/streams-erasure.md.
import { asBuffer } from '@millrace/base'
import type { Client, NewTopic } from '@millrace/client'
import { LARGE } from '../../graph/describe.ts'
import { topologyTopic } from '../../graph/topology.ts'
import type { KeyBytes } from '../../task/erased-keys.ts'
import { findTopics } from '../topics.ts'

/** `KeyBytes` in Base64. */
export type EncodedKeys = Readonly<Record<keyof KeyBytes, readonly string[]>>

/** Asks each task to delete keys from the nodes of one stage. It may outlive the version that has those nodes. */
export interface DeletionRequest extends EncodedKeys {
  readonly kind: 'deletion'
  readonly nodes: readonly string[]
  /** The named topics, each with the other bytes in which it has had the keys. */
  readonly topics: readonly (readonly [topic: string, keys: readonly string[]])[]
}

/** Asks each worker to report once its files are as of the latest purge. */
export interface PurgeRequest {
  readonly kind: 'purge'
}

export type Request = DeletionRequest | PurgeRequest

/** A task's answer to a `DeletionRequest`, or a worker's to a `PurgeRequest`. */
export interface Report {
  /** The application version, and how many tasks it has. */
  readonly version: number
  readonly taskCount: number
  /** The tasks that have fulfilled the request. */
  readonly tasks: readonly string[]
  readonly deadLetterTopic: string | null
  /** The outputs with `tombstones: 'skip'`. */
  readonly withoutTombstones: readonly string[]
}

/** The records that an erasure must remove from a partition of an internal topic, or the keys of an output. */
export interface Remains extends EncodedKeys {
  readonly topic: string
  readonly partition: number
  readonly before: number
  readonly keySuffixBytes: number
}

/**
 * An entry of the topic. Its key is `purge` for the ID of the latest purge. Otherwise it is the ID of a request,
 * followed by the reporter for a report, and also by the topic for remains.
 */
export type Entry = readonly [key: readonly string[], value: Request | Report | Remains | string | null]

export const PURGE_KEY = 'purge'

export function erasureTopic(application: string): NewTopic {
  const configs = { 'cleanup.policy': 'compact', ...LARGE }
  return { name: `${topologyTopic(application)}-erasures`, partitions: 1, configs }
}

/** A copy of an application's erasure topic, which exists from its first erasure on. */
export class ErasureLog {
  private readonly client: Client
  private readonly topic: string
  private entries = new Map<string, unknown>()
  /** The topic ID and end offset of the copy. */
  private position = ''

  constructor(client: Client, application: string) {
    this.client = client
    this.topic = erasureTopic(application).name
  }

  /** The ID of the latest purge. Files that were written before it may have erased values. */
  get purgeId(): string | undefined {
    return this.entries.get(PURGE_KEY) as string | undefined
  }

  /** The requests by their IDs, the oldest first. */
  get requests(): [id: string, request: Request][] {
    return [...this.entries].filter(([key]) => key !== PURGE_KEY && !key.includes(' ')) as [string, Request][]
  }

  hasRequest(id: string): boolean {
    return this.entries.has(id)
  }

  /** The reports on a request, by task or by member ID. */
  reports(id: string): ReadonlyMap<string, Report> {
    return new Map(this.below(id, 1).map(([[reporter = ''], report]) => [reporter, report as Report]))
  }

  remains(id: string): Remains[] {
    return this.below(id, 2).map(([, remains]) => remains as Remains)
  }

  /** Reads the topic again if it has changed. Calls must not overlap. */
  async refresh(signal?: AbortSignal): Promise<void> {
    const { client, topic } = this
    const options = signal === undefined ? {} : { signal }
    const [found] = await findTopics(client, [topic], options)
    const position = found ? `${found.topicId} ${(await client.admin.offsets(topic, 0, options)).latest}` : ''
    if (position === this.position) return
    const entries = new Map<string, unknown>()
    if (found !== undefined)
      for await (const { key, value } of client.consumer({ assign: [{ topic }], until: 'end', ...options })) {
        const name = key === null ? '' : asBuffer(key).toString()
        if (value === null) entries.delete(name)
        else entries.set(name, JSON.parse(asBuffer(value).toString()))
      }
    signal?.throwIfAborted()
    this.entries = entries
    this.position = position
  }

  /** Appends entries in their order. */
  async write(entries: readonly Entry[]): Promise<void> {
    const { topic } = this
    await using producer = this.client.producer()
    await producer.sendAll(
      entries.map(([key, value]) => ({
        topic,
        key: key.map(encodeURIComponent).join(' '),
        value: value === null ? null : JSON.stringify(value),
      })),
    )
  }

  private below(id: string, depth: number): [rest: string[], value: unknown][] {
    return [...this.entries].flatMap(([key, value]) => {
      const [first, ...rest] = key.split(' ').map(decodeURIComponent)
      return first === id && rest.length === depth ? [[rest, value]] : []
    })
  }
}

export function toBase64(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64')
}

export function fromBase64(text: string): Uint8Array {
  return Buffer.from(text, 'base64')
}

export function encodeKeys({ keys, prefixes }: KeyBytes): EncodedKeys {
  return { keys: keys.map(toBase64), prefixes: prefixes.map(toBase64) }
}

export function decodeKeys({ keys, prefixes }: EncodedKeys): KeyBytes {
  return { keys: keys.map(fromBase64), prefixes: prefixes.map(fromBase64) }
}
