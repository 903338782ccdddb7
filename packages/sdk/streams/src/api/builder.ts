import { MillraceError } from '@millrace/base'
import type { Format } from '@millrace/client'
import type { Input, Node, Receive, Settings, SinkNode, StepNode } from '../graph/node.ts'
import { repartitionTopic, storesOf } from '../graph/topology.ts'
import type { TableReader } from '../steps/tables.ts'
import type { StepContext } from '../task/step-context.ts'
import { forRepartition, keysOfTopic } from '../task/state-format.ts'
import type { StoreSpec } from '../task/store.ts'
import type { Stream } from './stream.ts'
import type { Table } from './table.ts'

/** Where the rows of a stream come from, and how to write them. */
export interface Origin<K, V> {
  readonly input: Input
  readonly key: Format<K>
  readonly value: Format<V>
  /** Whether rows may be in another partition than their key belongs to. */
  readonly isRekeyed: boolean
  /** Whether the program has chosen the format of the keys. Otherwise a join chooses that of the other side, so that equal keys meet. */
  readonly hasKeyFormat: boolean
  /** The topic that the format of the keys belongs to: a schema registry may know their schema only there. */
  readonly keyTopic?: string | undefined
}

export interface TableOrigin<K, V> extends Origin<K, V> {
  readonly read: TableReader<K, V>
  /** The stores that `read` needs. */
  readonly reads: readonly string[]
}

/** A step as the API describes it. What is missing is empty. */
export interface StepDescription {
  readonly type: string
  /** Only of steps with state, which need a name that stays. */
  readonly name?: string
  readonly inputs: readonly Input[]
  readonly stores?: readonly StoreSpec[]
  readonly reads?: readonly string[]
  readonly settings?: Settings
  readonly kinds?: readonly string[]
  readonly delayMs?: number
  readonly create: (context: StepContext) => Receive
}

const ASYNCHRONOUS: ReadonlySet<string> = new Set(['mapAsync', 'predict'])

/** Collects the nodes that a program declares. */
export class Builder {
  readonly name: string
  /** Streams and tables create each other, so they get these functions instead of the classes. */
  readonly stream: <K, V>(origin: Origin<K, V>) => Stream<K, V>
  readonly table: <K, V>(origin: TableOrigin<K, V>) => Table<K, V>
  readonly nodes: Node[] = []
  private readonly names = new Set<string>()
  private readonly stores = new Set<string>()
  private readonly numbers = new Map<string, number>()

  constructor(name: string, create: Pick<Builder, 'stream' | 'table'>) {
    checkName('the application', name)
    this.name = name
    this.stream = create.stream
    this.table = create.table
  }

  add(node: Node): Input {
    if (this.names.has(node.name))
      throw new MillraceError('CONFIG_INVALID', `there are two steps with the name ${node.name}`, {
        fix: 'Give each step its own name: the names of its topics and stores follow from it.',
      })
    this.names.add(node.name)
    for (const { name } of storesOf(node)) this.addStore(name, node)
    this.nodes.push(node)
    return { node: node.name }
  }

  /** The stores of a step are named after it, and may so have the name of another one. */
  private addStore(name: string, { name: step }: Node): void {
    if (this.stores.has(name))
      throw new MillraceError('CONFIG_INVALID', `step ${step} needs a store ${name}, which another step has`, {
        fix: 'Give one of them another name.',
      })
    this.stores.add(name)
  }

  step(step: StepDescription): Input {
    const { type, name, inputs, create, stores = [], reads = [], settings = {}, kinds, delayMs = 0 } = step
    if (name !== undefined) checkName(type, name)
    const node: StepNode = {
      kind: 'step',
      name: name ?? this.freeName(type),
      type,
      inputs,
      stores,
      reads,
      settings,
      ...(kinds === undefined ? {} : { kinds: kinds.join(', ') }),
      delayMs,
      create,
    }
    return this.add(node)
  }

  /** A name for a node without state. It has a space, which names of the program cannot have. */
  freeName(type: string): string {
    const number = (this.numbers.get(type) ?? 0) + 1
    this.numbers.set(type, number)
    return number === 1 && type.includes(' ') ? type : `${type} ${number}`
  }

  /**
   * Whether rows may come after newer ones of other topics: those of an internal topic arrive with a commit, and those of asynchronous steps after their calls. Records of the topics of
   * the program are read in the order of their times.
   */
  comesLater({ node: name }: Input): boolean {
    const node = this.nodes.find((one) => one.name === name)
    if (node === undefined) return false
    if (node.kind === 'source') return node.role === 'repartition'
    return (node.kind === 'step' && ASYNCHRONOUS.has(node.type)) || node.inputs.some((input) => this.comesLater(input))
  }

  /** Sends rows through an internal topic if they may be in the wrong partition. `name` is that of the step that needs them there. */
  partitioned<K, V>(origin: Origin<K, V>, name: string): Origin<K, V> {
    return origin.isRekeyed ? this.repartition(origin, name) : origin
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
      ...(partitionOf === undefined ? {} : { partitionOf }),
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
    })
    return { ...origin, input: source, isRekeyed: false }
  }
}

export interface RepartitionOptions<K> {
  /** The format with which keys are written, if it is not the one with which they are read. */
  readonly key?: Format<K>
  readonly partitions?: number
  readonly partitionOf?: SinkNode['partitionOf']
  readonly fallback?: SinkNode['fallback']
}

/** Gives both sides of a join the same format for keys, if the program has not chosen them. */
export function withSameKeys<K, A extends Origin<K, unknown>, B extends Origin<K, unknown>>(left: A, right: B): [A, B] {
  // Keys that move must equal those that stay.
  const { keyTopic } = left.isRekeyed ? right : left
  if (left.isRekeyed && !left.hasKeyFormat)
    return [{ ...left, key: right.key, hasKeyFormat: right.hasKeyFormat, keyTopic }, right]
  if (right.isRekeyed && !right.hasKeyFormat)
    return [left, { ...right, key: left.key, hasKeyFormat: left.hasKeyFormat, keyTopic }]
  return [
    { ...left, keyTopic },
    { ...right, keyTopic },
  ]
}

/** Names become parts of topic names. */
function checkName(what: string, name: unknown): void {
  if (typeof name === 'string' && /^[a-zA-Z0-9._-]{1,150}$/.test(name)) return
  throw new MillraceError('CONFIG_INVALID', `the name of ${what} must be text, not ${JSON.stringify(name)}`, {
    fix: 'Use 1 to 150 of the characters a-z, A-Z, 0-9, ".", "_" and "-". A step with state needs a name, which must stay the same in later versions.',
  })
}
