import { MillraceError } from '@millrace/base'
import { type Format, text } from '@millrace/client'
import type { Detour, Input, Node, Settings, SinkNode, StepNode, OperatorFactory } from '../graph/node.ts'
import { repartitionTopic, storesOf } from '../graph/topology.ts'
import type { TableReader } from '../steps/tables.ts'
import { bytes, JSON_FORMAT } from '../task/as-read.ts'
import { forRepartition, keysOfTopic } from '../task/state-format.ts'
import type { StoreSpec } from '../task/store.ts'

/** Where the rows of a stream come from, and how to write them. */
export interface Origin<K, V> {
  readonly input: Input
  readonly key: Format<K>
  readonly value: Format<V>
  /** Whether the keys have changed since the rows were partitioned. */
  readonly isRekeyed: boolean
  /** Whether the rows were partitioned by another key, or in another key format. Never true for a table. */
  readonly isMisplaced?: boolean
  /**
   * Whether the application chose the key format explicitly. If it did not, a join may adopt the key format of its
   * other input, so that equal keys land in the same partition.
   */
  readonly hasKeyFormat: boolean
  /**
   * The topic under which to look up the key schema. A schema registry may not have that schema for any other topic.
   */
  readonly keyTopic?: string | undefined
}

export interface TableOrigin<K, V> extends Origin<K, V> {
  readonly read: TableReader<K, V>
  /** The stores that `read` needs. */
  readonly reads: readonly string[]
  /** See `ReadableTable`. */
  readonly originals?: readonly string[]
  /** The store that has an entry for each row, and can keep its headers. */
  readonly rowStore: string
}

export type KeyOption<K> = { readonly key: Format<K> }

/** A step as the API describes it. Omitted fields default to empty. */
export interface StepDescription extends Pick<
  StepNode,
  'type' | 'inputs' | 'create' | 'lateMs' | 'delayMs' | 'keepMs'
> {
  /** The name of a stateful step, which must stay the same across application versions. Stateless steps omit it. */
  readonly name?: string
  readonly stores?: readonly StoreSpec[]
  readonly reads?: readonly string[]
  readonly settings?: Settings
  readonly kinds?: readonly string[]
}

const ASYNCHRONOUS: ReadonlySet<string> = new Set(['mapAsync', 'predict'])

/** Collects the nodes that an application declares. */
export class Builder {
  readonly name: string
  readonly nodes: Node[] = []
  private readonly names = new Set<string>()
  private readonly stores = new Set<string>()
  private readonly delays = new Map<string, number | undefined>()
  private readonly numbers = new Map<string, number>()

  constructor(name: string) {
    checkName('the application', name)
    this.name = name
  }

  add(node: Node): Input {
    if (this.names.has(node.name))
      throw new MillraceError('CONFIG_INVALID', `two steps are named ${node.name}`, {
        fix: 'Give each step its own name: its topics and state stores are named after it.',
      })
    this.names.add(node.name)
    for (const store of storesOf(node)) this.reserve(node.name, store)
    this.nodes.push(node)
    return { node: node.name }
  }

  /** Adds a store to an existing step, on behalf of a downstream step. */
  addStore({ node: name }: Input, store: StoreSpec): void {
    this.reserve(name, store)
    const at = this.nodes.findIndex((node) => node.name === name)
    const step = this.nodes[at] as StepNode
    this.nodes[at] = { ...step, stores: [...step.stores, store] }
  }

  /** Makes a store keep the headers of its values, on behalf of a downstream step. */
  keepHeaders(name: string): void {
    const at = this.nodes.findIndex((node) => storesOf(node).some((store) => store.name === name))
    const step = this.nodes[at] as StepNode
    const stores = step.stores.map((store) => (store.name === name ? { ...store, keepsHeaders: true } : store))
    this.nodes[at] = { ...step, stores }
  }

  /** Reserves a store's name, and rejects a duplicate. Store names are derived from step names, so they can collide. */
  private reserve(step: string, { name }: StoreSpec): void {
    const problem = `step ${step} needs the state store ${name}, which belongs to another step`
    if (this.stores.has(name))
      throw new MillraceError('CONFIG_INVALID', problem, { fix: 'Rename one of the two steps.' })
    this.stores.add(name)
  }

  step(step: StepDescription): Input {
    const { name, stores = [], reads = [], settings = {}, kinds, ...given } = step
    const { type, inputs, delayMs } = given
    if (name !== undefined) checkName(type, name)
    const node: StepNode = {
      kind: 'step',
      name: name ?? this.uniqueName(type),
      ...given,
      stores,
      reads,
      settings,
      ...(kinds === undefined ? {} : { kinds: kinds.join(', ') }),
    }
    const upstream = inputs.flatMap((input) => this.delayMs(input) ?? [])
    if (delayMs !== undefined || upstream.length > 0)
      this.delays.set(node.name, Math.max(0, ...upstream) + (delayMs ?? 0))
    return this.add(node)
  }

  /**
   * Returns the delay, in event time, that upstream timers add to this input's rows, as when a window emits only on
   * closing. Undefined if no upstream step emits from a timer.
   */
  delayMs({ node }: Input): number | undefined {
    return this.delays.get(node)
  }

  /**
   * Generates a unique name for a stateless node. The name contains a space, so it cannot collide with user-defined
   * names, in which spaces are not allowed.
   */
  uniqueName(type: string): string {
    const number = (this.numbers.get(type) ?? 0) + 1
    this.numbers.set(type, number)
    return number === 1 && type.includes(' ') ? type : `${type} ${number}`
  }

  /**
   * Whether rows of this input may arrive after newer rows of other topics. Input topics are read in event time order,
   * but rows from an internal topic wait for a commit, and rows from an asynchronous step wait for their calls.
   */
  comesLater({ node: name }: Input): boolean {
    const node = this.nodes.find((candidate) => candidate.name === name)
    if (node === undefined) return false
    if (node.kind === 'source') return node.role === 'repartition'
    return (node.kind === 'step' && ASYNCHRONOUS.has(node.type)) || node.inputs.some((input) => this.comesLater(input))
  }

  /** Adds a step that changes the keys. The new keys are strings, unless `options` specifies a key format. */
  rekey<R, V>(type: string, origin: Origin<unknown, V>, create: OperatorFactory, options?: KeyOption<R>): Origin<R, V> {
    const input = this.step({ type, inputs: [origin.input], create })
    const key = options?.key ?? (text as unknown as Format<R>)
    return { input, key, value: origin.value, isRekeyed: true, hasKeyFormat: options !== undefined }
  }

  /** Repartitions the rows for a step, unless they are in the partitions of their keys. `name` names the topic. */
  ensurePartitioned<K, V>(origin: Origin<K, V>, name: string, step: string = name): Origin<K, V> {
    if (origin.isRekeyed) return this.repartition(origin, name)
    if (origin.isMisplaced !== true) return origin
    return this.detour({ step, from: origin.input, reads: [], isRequired: false }, () => this.repartition(origin, name))
  }

  /** Marks the nodes that `build` adds as a detour. */
  detour<T>(detour: Detour, build: () => T): T {
    const first = this.nodes.length
    const result = build()
    this.nodes.push(...this.nodes.splice(first).map((node) => ({ ...node, detour })))
    return result
  }

  repartition<K, V>(
    origin: Origin<K, V>,
    name: string,
    { key = origin.key, partitions, partitionOf, fallback }: RepartitionOptions<unknown> = {},
  ): Origin<K, V> {
    checkName('repartition', name)
    const topic = repartitionTopic(this.name, name)
    const { input } = origin
    const value = forRepartition(origin.value as Format<unknown>)
    const role = 'repartition'
    this.add({
      kind: 'sink',
      name: `write ${topic}`,
      topic,
      role,
      inputs: [input],
      key: origin.keyTopic === undefined ? key : keysOfTopic(key, origin.keyTopic),
      value,
      ...(partitions === undefined ? {} : { partitions }),
      ...(partitionOf === undefined ? { keyFormat: formatKind(key) } : { partitionOf }),
      ...(fallback === undefined ? {} : { fallback }),
    })
    const source = this.add({
      kind: 'source',
      name: `read ${topic}`,
      topic,
      role,
      key: origin.key,
      value,
      at: 'timestamp',
      delayMs: this.delayMs(input),
    })
    this.delays.set(source.node, this.delayMs(input))
    return { ...origin, input: source, isRekeyed: false, isMisplaced: false }
  }
}

/**
 * Whether two formats are known to encode a key to the same bytes. Registry formats do, unless they have different
 * schemas. Custom formats cannot be compared.
 */
export function hasSameKeyBytes(a: Format<unknown>, b: Format<unknown>): boolean {
  if (a.prepareEncode === undefined || b.prepareEncode === undefined) return a === b
  return a.readerSchema === undefined || b.readerSchema === undefined || a.readerSchema.id === b.readerSchema.id
}

function formatKind(format: Format<unknown>): string {
  if (format === text) return 'text'
  if (format === bytes) return 'bytes'
  if (format === JSON_FORMAT) return 'json'
  return format.prepareEncode === undefined ? 'custom' : `schema ${format.readerSchema?.id ?? 'of the topic'}`
}

interface RepartitionOptions<K> extends Pick<SinkNode, 'partitions' | 'partitionOf' | 'fallback'> {
  /** The format for writing keys, if it differs from the format for reading them back. */
  readonly key?: Format<K>
}

/**
 * Aligns the key formats of a join's two sides. A side that was rekeyed without an explicit key format adopts the other
 * side's format.
 */
export function withSameKeys<K, A extends Origin<K, unknown>, B extends Origin<K, unknown>>(left: A, right: B): [A, B] {
  // The side that is repartitioned must encode its keys exactly as the other side does, so use the other side's topic
  // to look up the key schema.
  const { keyTopic } = left.isRekeyed ? right : left
  if (left.isRekeyed && !left.hasKeyFormat)
    return [{ ...left, key: right.key, hasKeyFormat: right.hasKeyFormat, keyTopic }, right]
  if (right.isRekeyed && !right.hasKeyFormat)
    return [left, { ...right, key: left.key, hasKeyFormat: left.hasKeyFormat, keyTopic }]
  if (!hasSameKeyBytes(left.key, right.key) && !left.isRekeyed && !right.isRekeyed) return [left, right]
  return [
    { ...left, keyTopic },
    { ...right, keyTopic },
  ]
}

/** Throws unless the name is valid as part of a topic name. */
function checkName(what: string, name: unknown): void {
  if (typeof name === 'string' && /^[a-zA-Z0-9._-]{1,150}$/.test(name)) return
  throw new MillraceError('CONFIG_INVALID', `the name of ${what} must be a string, not ${JSON.stringify(name)}`, {
    fix: 'Use 1 to 150 of the characters a-z, A-Z, 0-9, ".", "_" and "-". A stateful step needs a name, which must stay the same in later versions.',
  })
}
