import { clearTimeout, setTimeout } from 'node:timers'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorMessage, MillraceError, timerMs } from '@millrace/base'
import { type Client, type ConsumedRecord, type Format, type GroupDescription, text } from '@millrace/client'
import type { ClusterImage, PartitionImage } from '@millrace/metadata'
import { groupProgress, progressText } from './group-progress.ts'

/** How long to wait for a state. */
export interface WaitOptions {
  /**
   * The timeout in milliseconds. When it expires, the call rejects with an error that says what it was still waiting
   * for. Default: the cluster's `timeoutMs`.
   */
  readonly timeoutMs?: number
}

/** Which records to read, and how to decode them. */
export interface ReadOptions<K, V> extends WaitOptions {
  /** Wait for at least this many records. Default 0: read the existing records. */
  readonly count?: number
  /** The format that decodes the keys. Default `text`. */
  readonly key?: Format<K>
  /** The format that decodes the values, such as `json<Order>()`. Default `text`. */
  readonly value?: Format<V>
}

export interface StableOptions extends WaitOptions {
  /** Wait until the group has exactly this many members. Default: at least one. */
  readonly members?: number
}

/** The outcome of one poll: the result, or a description of what is still missing. */
type PollResult<T> = { readonly result: T } | { readonly missing: string }

const POLL_INTERVAL_MS = 10
const SHOWN_CHARACTERS = 200

/** Waits for the cluster to reach a given state. A timeout error reports the last observed state. */
export class ClusterStates {
  private readonly client: Client
  private readonly timeoutMs: number
  /** The metadata of the active controller; null while there is none. */
  private readonly image: () => ClusterImage | null
  private readonly isRunning: (node: number) => boolean

  constructor(
    client: Client,
    timeoutMs: number,
    nodes: { readonly image: () => ClusterImage | null; readonly isRunning: (node: number) => boolean },
  ) {
    this.client = client
    this.timeoutMs = timeoutMs
    this.image = nodes.image
    this.isRunning = nodes.isRunning
  }

  async records<K, V>(topic: string, options: ReadOptions<K, V>): Promise<ConsumedRecord<K, V>[]> {
    const { count = 0, key = text as Format<unknown>, value = text as Format<unknown> } = options
    const found = await this.until(`${count} records in topic ${topic}`, options, async () => {
      const records = await this.read(topic)
      return records.length >= count ? { result: records } : { missing: describeShortfall(records) }
    })
    const decoded = found.map(async (record) => ({
      ...record,
      key: await decode(record, 'key', key),
      value: await decode(record, 'value', value),
    }))
    return (await Promise.all(decoded)) as ConsumedRecord<K, V>[]
  }

  leader(topic: string, partition: number, options: WaitOptions): Promise<number> {
    return this.until(`a leader of ${topic}-${partition}`, options, () => {
      const found = this.partitions(topic)?.[partition]
      if (found === undefined) return { missing: `There is no ${topic}-${partition}.` }
      if (found.leader >= 0 && this.isRunning(found.leader)) return { result: found.leader }
      const why = found.leader < 0 ? 'It has no leader' : `Its leader, node ${found.leader}, is not running`
      return { missing: `${why}. In sync: ${list(found.isr)}.` }
    })
  }

  /** Waits until all nodes have applied a change. `behind` returns the nodes that have not applied it yet. */
  applied(behind: () => readonly number[]): Promise<void> {
    return this.until('all nodes to apply a change', {}, () => {
      const nodes = behind()
      return nodes.length === 0 ? { result: undefined } : { missing: `Behind: ${list(nodes)}.` }
    })
  }

  inSync(topic: string | undefined, options: WaitOptions): Promise<void> {
    return this.until(
      topic === undefined ? 'all replicas in sync' : `the replicas of ${topic} in sync`,
      options,
      () => {
        const partitions = this.partitions(topic)
        if (partitions === null) return { missing: topic === undefined ? NO_CONTROLLER : `There is no topic ${topic}.` }
        const behind = partitions.filter(({ leader, isr, replicas }) => leader < 0 || isr.length < replicas.length)
        if (behind.length === 0) return { result: undefined }
        const each = behind.map(
          ({ topic: name, partition, isr, replicas }) => `${name}-${partition} has ${list(isr)} of ${list(replicas)}`,
        )
        return { missing: `In sync: ${truncate(each.join('; '))}.` }
      },
    )
  }

  stable(group: string, options: StableOptions): Promise<GroupDescription> {
    const { members } = options
    const wanted = members === undefined ? 'a stable group' : `a stable group with ${members} members`
    return this.until(`${wanted}: ${group}`, options, async () => {
      const [found] = (await this.client.admin.groups.describe([group])) as [GroupDescription]
      const count = found.members.length
      if (members === 0 ? count === 0 : found.state === 'Stable' && count === (members ?? count))
        return { result: found }
      return { missing: `The state is ${found.state}, with ${count} members.` }
    })
  }

  caughtUp(group: string, options: WaitOptions): Promise<void> {
    return this.until(`group ${group} to catch up`, options, async () => {
      const positions = await groupProgress(this.client.admin, group)
      if (positions.length === 0) return { missing: 'It has neither members with partitions nor committed offsets.' }
      const behind = positions.filter(({ isCaughtUp }) => !isCaughtUp).map(progressText)
      return behind.length === 0 ? { result: undefined } : { missing: `Behind: ${truncate(behind.join(', '))}.` }
    })
  }

  requested(api: string, hasArrived: () => boolean, options: WaitOptions): Promise<void> {
    return this.until(`a request of ${api}`, options, () =>
      hasArrived() ? { result: undefined } : { missing: 'No client has sent one.' },
    )
  }

  private partitions(topic: string | undefined): readonly PartitionImage[] | null {
    const image = this.image()
    if (image === null) return null
    if (topic !== undefined) return image.topicByName(topic)?.partitions ?? null
    return [...image.topics.values()].flatMap(({ partitions }) => partitions)
  }

  private async read(topic: string): Promise<ConsumedRecord[]> {
    await this.client.admin.describeTopic(topic)
    const records: ConsumedRecord[] = []
    for await (const batch of this.client.consumer({ assign: [{ topic }], until: 'end' }).batches())
      records.push(...batch)
    return records.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
  }

  /**
   * Polls until there is a result. A cluster error, such as an unknown topic, may be transient, so it does not end the
   * wait. The error is reported only if the wait times out.
   */
  private async until<T>(
    what: string,
    options: WaitOptions,
    poll: () => PollResult<T> | Promise<PollResult<T>>,
  ): Promise<T> {
    const timeoutMs = options.timeoutMs ?? this.timeoutMs
    let missing = 'The cluster did not respond.'
    let timer: NodeJS.Timeout | undefined
    const over = new Promise<null>((resolve) => (timer = setTimeout(resolve, timerMs(timeoutMs), null)))
    try {
      for (;;) {
        const seen = await Promise.race([tryPoll(poll), over])
        if (seen === null) throw timedOut(`Waited ${timeoutMs} ms for ${what}. ${missing}`)
        if ('result' in seen) return seen.result
        missing = seen.missing
        await sleep(POLL_INTERVAL_MS)
      }
    } finally {
      clearTimeout(timer)
    }
  }
}

function timedOut(message: string): MillraceError {
  return new MillraceError('TIMED_OUT', message, {
    fix: 'If the cluster only needs more time, increase timeoutMs and the timeout of the test runner.',
  })
}

const NO_CONTROLLER = 'There is no active controller.'

async function tryPoll<T>(poll: () => PollResult<T> | Promise<PollResult<T>>): Promise<PollResult<T>> {
  try {
    return await poll()
  } catch (error) {
    return { missing: errorMessage(error) }
  }
}

async function decode(record: ConsumedRecord, part: 'key' | 'value', format: Format<unknown>): Promise<unknown> {
  const bytes = record[part]
  if (bytes === null) return null
  const context = { topic: record.topic, part, headers: record.headers }
  try {
    await format.prepareDecode?.(bytes, context)
    return format.decode(bytes, context)
  } catch (error) {
    const { topic, partition, offset } = record
    const problem = `${topic}-${partition} offset ${offset}: the ${part} cannot be decoded: ${(error as Error).message}`
    throw new MillraceError('REQUEST_REFUSED', problem, { cause: error, fix: `Give the format of the ${part}.` })
  }
}

/** Reports how many records there are, and shows the last one. */
function describeShortfall(records: readonly ConsumedRecord[]): string {
  const last = records.at(-1)
  if (last === undefined) return 'There are none.'
  const { partition, offset, value } = last
  const shown = value === null ? 'null' : truncate(Buffer.from(value).toString())
  return `There are ${records.length}. The last one of partition ${partition}, offset ${offset}: ${shown}`
}

function truncate(message: string): string {
  return message.length > SHOWN_CHARACTERS ? `${message.slice(0, SHOWN_CHARACTERS)}…` : message
}

function list(ids: readonly number[]): string {
  return ids.length === 0 ? 'none' : ids.join(', ')
}
