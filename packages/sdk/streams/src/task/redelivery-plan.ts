// A dead letter that is sent back must reach the step that failed, and no step that has already handled it. Its dead
// letter therefore has a header for each failure, with the step, the event time, and the row if other steps made it.
import { createHmac, timingSafeEqual } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { ConsumedRecord, RecordHeader } from '@millrace/client'
import { REDELIVERY } from '@millrace/client/internal'
import type { Input, Node, SourceNode } from '../graph/node.ts'
import { inputsOf, type SubTopology, type Topology } from '../graph/topology.ts'
import { decodeTyped, encodeTyped } from '../json/typed-json.ts'
import { Row, type StreamRecord, Tombstone } from '../row.ts'
import { orNothing } from '../steps/tables.ts'
import { PARTLY_EMITTED, type StepError } from './step-error.ts'

/** Where a record continues when it is sent back. */
export interface Redelivery extends Pick<StreamRecord, 'timestamp'> {
  readonly application: string
  /** See `addressOf`. If it is a source, that decodes the record again. */
  readonly node: string
  readonly input?: number
  readonly row?: Omit<StreamRecord, 'timestamp'> & { readonly isTombstone?: true }
  /** The store of a table. The node gets the present value of the row's key, because an older one would undo it. */
  readonly table?: string
  /**
   * The steps that would have counted the record. If a version has none of them, the input may have been reprocessed,
   * so that their successors have counted the original record.
   */
  readonly countedBy?: readonly string[]
  /** Tells the failures of one record apart. */
  readonly failure?: number
}

/** The step types that turn a record into at most one row, and keep nothing of it. */
const ONE_TO_ONE: ReadonlySet<string> = new Set([
  'map',
  'filter',
  'peek',
  'branch',
  'keyBy',
  'merge',
  'lookup',
  'mapAsync',
  'predict',
])
const STATELESS: ReadonlySet<string> = new Set(['map', 'filter', 'flatMap', 'peek', 'branch', 'keyBy', 'merge'])
const COUNTING: ReadonlySet<string> = new Set(['aggregate', 'distinct', 'join', 'process'])
const TABLE_CHANGES: ReadonlySet<string> = new Set([
  'table',
  'aggregate',
  'join',
  'groupBy',
  'subscribe',
  'answer',
  'copy',
])

const SIGNATURE_BYTES = 43

/** Any producer of an input can set a header, so the application signs its own. */
export function redeliveryHeader(redelivery: Redelivery, secret: string): RecordHeader {
  const content = encodeTyped(redelivery)
  return { key: REDELIVERY, value: Buffer.concat([sign(content, secret), content]) }
}

function sign(content: Uint8Array, secret: string): Buffer {
  return Buffer.from(createHmac('sha256', secret).update(content).digest('base64url'))
}

/** A record that was sent back has reached none of the steps that it names. */
export class Undeliverable extends Error {
  override readonly name = 'Undeliverable'
}

/** Returns what a record's headers say to this application. Throws unless it has written them itself. */
export function readRedeliveries(
  { headers }: ConsumedRecord,
  { application, secret }: { readonly application: string; readonly secret?: string | undefined },
): Redelivery[] {
  return headers.flatMap(({ key, value }) => {
    if (key !== REDELIVERY || value === null) return []
    const [signature, content] = [value.subarray(0, SIGNATURE_BYTES), value.subarray(SIGNATURE_BYTES)]
    const redelivery = orNothing(() => decodeTyped(content) as Redelivery).value
    if (redelivery?.application !== application) return []
    if (secret !== undefined && timingSafeEqual(signature, sign(content, secret))) return redelivery
    throw new Error(
      `the header ${REDELIVERY} is not from a dead letter of ${application}, or is from before its reset. To process the record in all steps, write it without that header.`,
    )
  })
}

export function withoutRedelivery(headers: readonly RecordHeader[]): readonly RecordHeader[] {
  return headers.filter(({ key }) => key !== REDELIVERY)
}

/**
 * Identifies a node across versions. A stateless step has no name of its own, so it is known by the way from the
 * nearest node that has one. A version that changes this way does not take another step for it.
 */
export function addressOf({ nodes }: Pick<SubTopology, 'nodes'>, node: Node): string {
  const [from] = inputsOf(node)
  if (from === undefined || !node.name.includes(' ')) return node.name
  const label = (own: Node): string => (own.kind === 'step' ? own.type : `to ${own.topic}`)
  const alike = nodes.filter((other) => label(other) === label(node) && isSame(from, inputsOf(other)[0]))
  const before = addressOf({ nodes }, nodes.find(({ name }) => name === from.node) as Node)
  return [before, from.output, `${label(node)} ${alike.indexOf(node) + 1}`].filter(Boolean).join(' > ')
}

/**
 * Decides how a failed record can be sent back: with a `Redelivery`, as it is if it is the row of a table, or not at
 * all, because it has had some of its effects in the step that failed.
 */
export function planRedelivery(
  topology: Topology,
  subTopology: SubTopology,
  error: StepError,
): Redelivery | 'as it is' | null {
  const { record, input } = error
  const named = (name: string | undefined): Node | undefined => topology.nodes.find((node) => node.name === name)
  const sources = subTopology.sources.filter(({ topic }) => topic === input?.topic)
  const node = subTopology.nodes.find(({ name }) => name === error.step)
  const isPublic = sources.some(({ role }) => role !== 'repartition')
  const at = (target: Node) => ({
    application: topology.name,
    node: addressOf(subTopology, target),
    timestamp: (record ?? input)?.timestamp ?? 0,
    ...(isPublic && { countedBy: countingSteps(subTopology, target) }),
  })
  if (node === undefined || (record !== null && PARTLY_EMITTED.has(record))) return null
  if (node.kind === 'source' && isTableChange(topology, node)) return null
  // A step with two inputs reports a failed pair after it has stored the record.
  const isWhole = input !== null && (inputsOf(node).length <= 1 || (node.kind === 'step' && node.type === 'asOf'))
  const side = error.side ?? (isWhole ? 0 : undefined)
  if (side === undefined) return null
  // What has failed is a window or a timer, and the input record has only caused that.
  if (node.kind !== 'source' && !(record instanceof Row)) return null
  const [only] = sources.length === 1 ? sources : []
  if (only !== undefined && isOnlyReader(subTopology, node, only))
    return only.role === 'table' ? 'as it is' : { ...at(only), timestamp: input?.timestamp ?? 0 }
  // In the topic of a table, the record would replace the later values of its key.
  if (sources.some(({ role }) => role === 'table')) return null
  if (node.kind === 'source' || record === null) return at(node)
  const { key, value, headers } = record
  const isTombstone = record instanceof Tombstone
  let [reader, index, from]: [Node, number, Node | undefined] = [node, side, named(node.inputs[side]?.node)]
  // The readers of an input must not see what steps have added to its record from other sources.
  if (from === undefined || !isTableChange(topology, from))
    return isPublic &&
      !isTombstone &&
      !isStateless(subTopology, from) &&
      !sources.some((source) => isValueOf(source, input, value))
      ? null
      : { ...at(node), input: side, row: { key, value, headers, ...(isTombstone && { isTombstone }) } }
  while (
    from?.kind === 'step' &&
    (['map', 'filter'].includes(from.type) || (from.type === 'join' && !('by' in from.settings)))
  )
    [reader, index, from] = [from, 0, named(from.inputs[0]?.node)]
  const store = from?.kind === 'step' ? from.stores.find(({ role }) => role === 'table') : undefined
  if (store === undefined) return null
  return { ...at(reader), input: index, row: { key, value: null, headers }, table: store.name }
}

/** Returns the first nodes from this one on that must be renamed before an input is reprocessed. */
function countingSteps({ nodes }: Pick<SubTopology, 'nodes'>, node: Node): string[] {
  if (node.kind === 'step' ? COUNTING.has(node.type) : node.kind === 'sink' && node.role === 'repartition')
    return [node.name]
  if (node.kind === 'step' && node.type === 'table') return []
  const readers = nodes.filter((other) => inputsOf(other).some((input) => input.node === node.name))
  return [...new Set(readers.flatMap((reader) => countingSteps({ nodes }, reader)))]
}

function isValueOf(source: SourceNode, input: ConsumedRecord | null, value: unknown): boolean {
  if (input === null || input.value === null) return false
  const { topic, headers, value: bytes } = input
  return isDeepStrictEqual(orNothing(() => source.value.decode(bytes, { topic, part: 'value', headers })).value, value)
}

/** Whether the rows of a node are functions of one input record. */
function isStateless(subTopology: Pick<SubTopology, 'nodes'>, node: Node | undefined): boolean {
  if (node?.kind !== 'step') return node !== undefined
  const inputs = node.inputs.map((input) => subTopology.nodes.find(({ name }) => name === input.node))
  return STATELESS.has(node.type) && inputs.every((input) => isStateless(subTopology, input))
}

/** Whether the records of an input topic reach nothing but this node, and leave no trace on their way. */
function isOnlyReader({ nodes }: Pick<SubTopology, 'nodes'>, node: Node, source: SourceNode): boolean {
  if (node.kind === 'source') return node === source && source.role !== 'repartition'
  return node.inputs.some((input) => {
    const from = nodes.find(({ name }) => name === input.node) as Node
    const isAlone = nodes.flatMap(inputsOf).filter((other) => isSame(input, other)).length === 1
    return isAlone && (from.kind !== 'step' || ONE_TO_ONE.has(from.type)) && isOnlyReader({ nodes }, from, source)
  })
}

/** Whether the rows of a node replace earlier ones. */
function isTableChange(topology: Topology, node: Node): boolean {
  const isAfterTable = (name: string | undefined): boolean =>
    topology.nodes.some((other) => other.name === name && isTableChange(topology, other))
  if (node.kind === 'source') return node.role === 'repartition' && isAfterTable(`write ${node.topic}`)
  if (node.kind === 'sink' || ['map', 'filter'].includes(node.type)) return isAfterTable(node.inputs[0]?.node)
  return TABLE_CHANGES.has(node.type) && node.lateMs === undefined
}

function isSame(a: Input, b: Input | undefined): boolean {
  return a.node === b?.node && a.output === b.output
}
