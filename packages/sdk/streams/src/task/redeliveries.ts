import type { ConsumedRecord } from '@millrace/client'
import { REDELIVERY } from '@millrace/client/internal'
import { OldValue, Row, Tombstone } from '../row.ts'
import { isForeign } from './merged-watermark.ts'
import { addressOf, readRedeliveries, type Redelivery, Undeliverable, withoutRedelivery } from './redelivery-plan.ts'
import { readRow, type Source } from './source.ts'
import type { StepErrors } from './step-error.ts'
import type { TaskStore } from './store.ts'
import type { TaskOptions } from './task-options.ts'
import type { Receivers } from './wiring.ts'

export interface RedeliveriesDeps {
  readonly errors: StepErrors
  readonly forwarders: ReadonlyMap<Source, (row: Row) => void>
  /** Processes a record like any other of an input topic. */
  readonly read: (source: Source, record: ConsumedRecord) => void
  readonly receivers: Receivers
  readonly stores: ReadonlyMap<string, TaskStore<unknown, unknown>>
}

/** The steps after a table may have any earlier value of a key. */
const UNKNOWN = new OldValue(
  () => null,
  { timestamp: -Infinity },
  () => true,
)

/** Passes the dead letters that were sent back to the steps that they name. */
export class Redeliveries {
  private readonly options: Pick<TaskOptions, 'application' | 'subTopology' | 'secret'>
  private readonly deps: RedeliveriesDeps

  constructor(options: Pick<TaskOptions, 'application' | 'subTopology' | 'secret'>, deps: RedeliveriesDeps) {
    this.options = options
    this.deps = deps
  }

  /** Returns false if the record is an ordinary one. */
  receive(record: ConsumedRecord): boolean {
    if (!record.headers.some(({ key }) => key === REDELIVERY)) return false
    const { subTopology } = this.options
    const source = subTopology.sources.find(({ topic, role }) => topic === record.topic && role !== 'global')
    if (source === undefined || isForeign(record)) return false
    let deliveries: (() => void)[]
    try {
      deliveries = readRedeliveries(record, this.options).map((redelivery) => this.prepare(redelivery, record))
    } catch (error) {
      this.deps.errors.fail(source.name, null, new Undeliverable((error as Error).message))
      return true
    }
    for (const deliver of deliveries) deliver()
    return deliveries.length > 0
  }

  /** Throws if this version does not have the step, or may already have counted the record. */
  private prepare(redelivery: Redelivery, record: ConsumedRecord): () => void {
    const { node: address, input = 0, row, table, timestamp, countedBy = [] } = redelivery
    const { subTopology } = this.options
    const { forwarders, receivers, stores, errors } = this.deps
    if (countedBy.length > 0 && !subTopology.nodes.some((node) => countedBy.includes(node.name)))
      throw new Error(
        `the record was sent back for the step "${countedBy[0]}", which this version does not have. A step that has reprocessed the input has counted the original record. To process the record in all steps, write it without the header ${REDELIVERY}.`,
      )
    const name = subTopology.nodes.find((node) => addressOf(subTopology, node) === address)?.name
    const source = forwarders.keys().find(({ node }) => node.name === name)
    if (source !== undefined) {
      const original = { ...record, timestamp, headers: withoutRedelivery(record.headers) }
      return () => errors.within(original, () => this.read(source, original))
    }
    const [receive, store] = [receivers.get(name ?? ''), stores.get(table ?? '')]
    if (receive === undefined || row === undefined || (table !== undefined && store === undefined))
      throw new Error(`the record was sent back for the step "${address}", which this version does not have`)
    const { key, value, headers } = row
    if (row.isTombstone) return () => receive(new Tombstone(key, { timestamp, headers }), input)
    if (store === undefined) return () => receive(new Row(key, value, { timestamp, headers }), input)
    return () => {
      const { value: stored, timestamp: storedAt } = store.entry(key)
      const present = stored === undefined ? null : (store.spec.shown?.(stored, []) ?? stored)
      receive(new Row(key, present, { timestamp: Math.max(timestamp, storedAt), headers }, UNKNOWN), input)
    }
  }

  private read(source: Source, record: ConsumedRecord): void {
    if (source.node.role !== 'repartition') return this.deps.read(source, record)
    // The watermark of a repartition topic would wait for a marker after the record, and none follows it.
    try {
      const row = readRow(source.node, record, record.timestamp)
      if (row !== null) this.deps.forwarders.get(source)?.(row)
    } catch (error) {
      this.deps.errors.fail(source.node.name, null, error)
    }
  }
}
