import type { Uuid } from '@millrace/base'
import type { PartitionImage, TopicImage } from './image.ts'
import { type PackedPartition, unpack } from './packed-partition.ts'

/** The number of partitions per chunk, which bounds the references that one change has to copy. */
const CHUNK = 64

type Chunks = PackedPartition[][]

/**
 * One version of a topic. A version is modified in place until it is handed to a reader, which seals it. Later changes
 * go to a new version. The two versions share their unchanged chunks of partitions.
 */
export class StoredTopic implements TopicImage {
  readonly id: Uuid
  readonly name: string
  readonly partitions: readonly PartitionImage[]
  // These fields are private, so that JSON and equality checks see only the fields of a TopicImage.
  readonly #serial: number
  #chunks: Chunks
  #size: number
  #owner: symbol | null
  /** For each chunk, whether it is shared with an earlier version of the topic. */
  readonly #isShared: boolean[] | undefined

  constructor({ id, name, serial }: Pick<StoredTopic, 'id' | 'name' | 'serial'>, owner: symbol, before?: StoredTopic) {
    this.id = id
    this.name = name
    this.#serial = serial
    this.#chunks = before === undefined ? [] : before.#chunks.slice()
    this.#owner = owner
    this.#isShared = before === undefined ? undefined : before.#chunks.map(() => true)
    this.#size = before?.size ?? 0
    this.partitions = new Proxy(NO_PARTITIONS, new PartitionsView(this))
  }

  /**
   * A number that orders topics by creation. Two images may give a topic different numbers, but always order the topics
   * in the same way.
   */
  get serial(): number {
    return this.#serial
  }

  get size(): number {
    return this.#size
  }

  partition(number: number): PartitionImage | undefined {
    const packed = this.#packed(number)
    return packed === undefined ? undefined : unpack(packed, this, number)
  }

  isOwnedBy(owner: symbol): boolean {
    return this.#owner === owner
  }

  /** Makes this version immutable. */
  seal(): this {
    this.#owner = null
    return this
  }

  /** Replaces or appends a partition. Only the owner of this version may call it. */
  put(number: number, packed: PackedPartition): void {
    const at = Math.floor(number / CHUNK)
    const chunk = this.#chunks[at]
    // Use `concat`, because `push` reserves spare capacity that would triple the size of a small topic.
    if (chunk === undefined) this.#chunks = at === 0 ? [[packed]] : this.#chunks.concat([[packed]])
    else if (number === this.#size) this.#chunks[at] = chunk.concat([packed])
    else if (this.#isShared?.[at] === true) {
      this.#chunks[at] = chunk.with(number % CHUNK, packed)
      this.#isShared[at] = false
    } else chunk[number % CHUNK] = packed
    if (number === this.#size) this.#size++
  }

  /**
   * Saves memory by replacing a partition with the equal copy in `other`, if there is one. The content does not change,
   * so this is allowed even on a sealed version.
   */
  share(number: number, other: StoredTopic): void {
    const own = this.#packed(number)
    const theirs = other.#packed(number)
    if (own === undefined || own.length !== theirs?.length || !own.every((item, at) => item === theirs[at])) return
    ;(this.#chunks[Math.floor(number / CHUNK)] as PackedPartition[])[number % CHUNK] = theirs
  }

  #packed(number: number): PackedPartition | undefined {
    return number >= 0 && number < this.#size ? this.#chunks[Math.floor(number / CHUNK)]?.[number % CHUNK] : undefined
  }
}

const NO_PARTITIONS: PartitionImage[] = []

/** Presents the packed partitions as a read-only array, whose elements are built when they are read. */
class PartitionsView implements ProxyHandler<PartitionImage[]> {
  private readonly topic: StoredTopic

  constructor(topic: StoredTopic) {
    this.topic = topic
  }

  get(array: PartitionImage[], key: string | symbol): unknown {
    const { topic } = this
    if (key === 'length') return topic.size
    // Provide fast paths for iteration and `map`, which Metadata responses and scans use. Other array methods work too,
    // but call `has` and `get` for each element.
    if (key === Symbol.iterator) return () => partitionsOf(topic)
    if (key === 'map') return (convert: Convert) => mapPartitions(topic, convert)
    const number = indexOf(key)
    return Number.isNaN(number) ? Reflect.get(array, key) : topic.partition(number)
  }

  has(array: PartitionImage[], key: string | symbol): boolean {
    const number = indexOf(key)
    return Number.isNaN(number) ? key in array : number >= 0 && number < this.topic.size
  }

  ownKeys(): string[] {
    return [...Array.from({ length: this.topic.size }, (_, number) => String(number)), 'length']
  }

  getOwnPropertyDescriptor(_: PartitionImage[], key: string | symbol): PropertyDescriptor | undefined {
    if (key === 'length') return { value: this.topic.size, writable: true }
    const value = this.topic.partition(indexOf(key))
    return value === undefined ? undefined : { value, enumerable: true, configurable: true }
  }

  // Reject all writes, because every view shares one empty proxy target. Plain assignments also reach this trap.
  defineProperty(): boolean {
    return false
  }

  preventExtensions(): boolean {
    return false
  }
}

type Convert = (partition: PartitionImage, number: number, all: readonly PartitionImage[]) => unknown

function indexOf(key: string | symbol): number {
  return typeof key === 'string' ? Number(key) : Number.NaN
}

function* partitionsOf(topic: StoredTopic): IterableIterator<PartitionImage> {
  for (let number = 0; number < topic.size; number++) yield topic.partition(number) as PartitionImage
}

function mapPartitions(topic: StoredTopic, convert: Convert): unknown[] {
  const results: unknown[] = []
  for (let number = 0; number < topic.size; number++)
    results.push(convert(topic.partition(number) as PartitionImage, number, topic.partitions))
  return results
}
