import type { ConsumedRecord } from '@millrace/client'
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
  readonly receivers: Receivers
  readonly stores: ReadonlyMap<string, TaskStore<unknown, unknown>>
}

/** The steps after a table may have any earlier value of a key. */
const UNKNOWN = new OldValue(
  () => null,
  { timestamp: -Infinity },
  () => true,
)

/** Passes the dead letters that were sent back to the steps that they name. They do not move a watermark. */
export class Redeliveries {
  private readonly options: Pick<TaskOptions, 'application' | 'subTopology' | 'secret'>
  private readonly deps: RedeliveriesDeps

  constructor(options: Pick<TaskOptions, 'application' | 'subTopology' | 'secret'>, deps: RedeliveriesDeps) {
    this.options = options
    this.deps = deps
  }

  /** Returns false if the record is an ordinary one. */
  receive(record: ConsumedRecord): boolean {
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

  /** Throws if this version does not have the step. */
  private prepare({ node: address, input = 0, row, table, timestamp }: Redelivery, record: ConsumedRecord): () => void {
    const { subTopology } = this.options
    const { forwarders, receivers, stores, errors } = this.deps
    const name = subTopology.nodes.find((node) => addressOf(subTopology, node) === address)?.name
    for (const [{ node }, forward] of forwarders)
      if (node.name === name)
        return () => {
          try {
            const read = readRow(
              node,
              { ...record, timestamp, headers: withoutRedelivery(record.headers) },
              record.timestamp,
            )
            if (read !== null) forward(read)
          } catch (error) {
            errors.fail(name, null, error)
          }
        }
    const [receive, store] = [receivers.get(name ?? ''), stores.get(table ?? '')]
    if (receive === undefined || row === undefined || (table !== undefined && store === undefined))
      throw new Error(`the record was sent back for the step "${address}", which this version does not have`)
    const { key, value, headers } = row
    if (row.isTombstone) return () => receive(new Tombstone(key, { timestamp, headers }), input)
    if (store === undefined) return () => receive(new Row(key, value, { timestamp, headers }), input)
    return () => {
      const { value: stored, timestamp: storedAt } = store.entry(key)
      const present = stored === undefined ? null : (store.spec.shown?.(stored) ?? stored)
      receive(new Row(key, present, { timestamp: Math.max(timestamp, storedAt), headers }, UNKNOWN), input)
    }
  }
}
