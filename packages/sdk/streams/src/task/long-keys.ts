// JavaScript rounds the integers above 2^53 in JSON keys, such as 64-bit IDs. A record that keeps its key is written
// with the key's original digits. State can only be kept under the rounded key, which different keys may share.
import type { ConsumedRecord } from '@millrace/client'
import type { SinkNode, SourceNode, StepNode } from '../graph/node.ts'
import { hasTtl, type SubTopology } from '../graph/topology.ts'
import { hasLongInteger } from '../json/long-integers.ts'
import { isJson } from './as-read.ts'
import type { OutputRecord, TaskOptions } from './task-options.ts'

/** How many rounded keys a task remembers, to notice two that are equal. */
const MAX_SEEN = 10_000
const ADVICE = 'Read the keys as text or with a format that has bigints, and rename the stateful steps.'

/** Handles the JSON keys with long integers in one task. */
export class LongKeys {
  private readonly options: Pick<TaskOptions, 'host' | 'strictGuards'>
  /** For each source with JSON keys, the step whose results would be wrong if two of its keys were taken for one. */
  private readonly keyedSteps = new Map<string, string>()
  /** The topics whose keys are written as they were read. */
  private readonly exact = new Set<string>()
  private readonly seen = new Map<string, string>()
  private hasWarned = false

  constructor(options: Pick<TaskOptions, 'subTopology' | 'host' | 'strictGuards'>) {
    this.options = options
    for (const source of options.subTopology.sources.filter(({ key }) => isJson(key))) {
      const steps = stepsWithKeysOf(source, options.subTopology)
      const keyed = steps.find(combinesByKey)
      if (keyed !== undefined) this.keyedSteps.set(source.name, keyed.name)
      // A key from a timer or a scan is rounded. The other results must agree, or a tombstone would miss its row.
      if (!steps.some(emitsStoredKeys)) this.exact.add(source.topic)
    }
  }

  /** Throws if a step would confuse the key of this record with another key. Warns if it could. */
  check({ name }: SourceNode, { key }: ConsumedRecord): void {
    if (key === null || !hasLongInteger(key)) return
    const step = this.keyedSteps.get(name)
    if (step === undefined) return
    const text = Buffer.from(key).toString()
    const [digits, rounded] = [text.match(/\d{16,}/g)?.join(), roundedText(key)]
    if (digits === undefined || rounded === null || digits === rounded.match(/\d{16,}/g)?.join()) return
    if (this.seen.size >= MAX_SEEN) this.seen.clear()
    const other = this.seen.get(rounded) ?? digits
    this.seen.set(rounded, other)
    const problem = `${step} keeps the key ${text} as ${rounded}, ${other === digits ? 'which other keys may share' : 'like another key'}. ${ADVICE}`
    if (other !== digits || this.options.strictGuards === true) throw new RangeError(problem)
    if (!this.hasWarned) this.options.host.warn?.(problem)
    this.hasWarned = true
  }

  /** Gives a result the key of its input record, if the two differ only by rounding. */
  restore(sink: SinkNode, record: OutputRecord, input: ConsumedRecord | null): OutputRecord {
    if (!input?.key || record.key === null || !hasLongInteger(input.key)) return record
    if (!isJson(sink.key) || !this.exact.has(input.topic)) return record
    if (roundedText(input.key) !== Buffer.from(record.key).toString()) return record
    // The state behind a repartition topic is in the partition of the rounded key.
    const partitionKey = sink.role === 'repartition' ? (record.partitionKey ?? record.key) : record.partitionKey
    return { ...record, key: input.key, partitionKey }
  }
}

function roundedText(key: Uint8Array): string | null {
  try {
    return JSON.stringify(JSON.parse(Buffer.from(key).toString()))
  } catch {
    return null
  }
}

/** Returns the steps of a task that get or look up the keys of a source. */
function stepsWithKeysOf(source: SourceNode, { steps }: SubTopology): StepNode[] {
  const fed = new Set([source.name])
  return steps.filter(({ name, type, inputs, reads }) => {
    const isFed = inputs.some(({ node }) => fed.has(node))
    if (isFed && type !== 'keyBy' && type !== 'groupBy') fed.add(name)
    return isFed || reads.some((store) => fed.has(store))
  })
}

function combinesByKey({ type, stores, reads }: StepNode): boolean {
  return type !== 'table' && type !== 'filter' && stores.length + reads.length > 0
}

function emitsStoredKeys(step: StepNode): boolean {
  return hasTtl(step) || 'by' in step.settings || step.type === 'copy' || step.delayMs !== undefined
}
