import { type Format, json } from '@millrace/client'
import { repartitionTopic } from '../graph/topology.ts'
import { emittedStore } from '../steps/emitted-rows.ts'
import { type Side, respond, asText, resolve, subscribe, withoutKey, withoutValue } from '../steps/foreign-key.ts'
import { type Subscriber, subscriberStore } from '../steps/subscribers.ts'
import { readStore } from '../steps/tables.ts'
import { forState } from '../task/state-format.ts'
import type { Builder, TableOrigin } from './builder.ts'
import type { Join } from '../steps/stream-join.ts'
import { tableStore } from './table-steps.ts'

type AnyTable = TableOrigin<unknown, unknown>

/** Adds the steps and topics of a foreign-key join; `steps/foreign-key.ts` explains them. */
export function joinForeignKey(
  builder: Builder,
  [left, right]: readonly [AnyTable, AnyTable],
  { name, kind, merge, keyOf }: Join & { readonly name: string; readonly keyOf: (value: unknown) => unknown },
): AnyTable {
  const messages = { value: json(), isRekeyed: true, hasKeyFormat: true }
  const context = { topic: repartitionTopic(builder.name, `${name}-answers`) }
  const side = (table: AnyTable, which: string): Side => ({
    table,
    keys: asText(table.key, { ...context, part: 'key' }),
    values: asText(table.value, { ...context, part: 'value' }),
    emitted: `${name}-emitted-${which}`,
  })
  const matches = `${name}-matches`
  const join = { name, matches, keyOf, kind, merge, left: side(left, 'left'), right: side(right, 'right') }

  const subscribing = builder.step({
    type: 'subscribe',
    inputs: [left.input],
    // This store records which left rows have been emitted (see `EmittedRows`). A commit writes it last, so that a row
    // is never marked as emitted before its result is stored. If a crash interrupts the commit, the row stays unmarked
    // and can be repaired at the next start.
    stores: [{ ...emittedStore(join.left.emitted, left.key, name), writeOrder: 'last' }],
    create: subscribe(join),
  })
  const subscriptions = builder.repartition(
    { ...messages, input: subscribing, key: right.key, keyTopic: right.keyTopic },
    `${name}-subscriptions`,
    { fallback: withoutKey(join.right.keys) },
  )
  const subscribers = subscriberStore(`${name}-subscribers`)
  const answering = builder.step({
    type: 'answer',
    name: `${name}-answer`,
    inputs: [subscriptions.input, right.input],
    // The second store records which right rows have been emitted (see `EmittedRows`). A commit writes it last, because
    // the pending updates for a row's subscribers must be stored first. Subscribers are the left rows that refer to the
    // row.
    stores: [subscribers, { ...emittedStore(join.right.emitted, right.key, name), writeOrder: 'last' }],
    reads: right.reads,
    create: respond(subscribers.name, join.right),
  })
  const answers = builder.repartition({ ...messages, input: answering, key: forState(left.key) }, `${name}-answers`, {
    key: subscriberKey,
    partitionOf: (subscriber) => (subscriber as Subscriber).partition,
    fallback: withoutValue,
  })
  const results = tableStore(name, { key: left.key, value: json() })
  const stores = [results, { ...results, name: matches, role: 'internal', isAdded: true, writeOrder: 'first' } as const]
  const input = builder.step({
    type: 'join',
    name,
    inputs: [answers.input, left.input],
    stores,
    reads: left.reads,
    settings: { kind, by: 'foreign key' },
    create: resolve(join),
  })
  return { ...left, input, value: json(), read: readStore(name), reads: [name], rowStore: name }
}

/**
 * The key format for writing to the join's `-answers` topic. `from` already holds the left row's encoded key as Base64,
 * so only the Base64 conversion is needed.
 */
const subscriberKey: Format<Subscriber> = {
  encode: ({ from }) => Buffer.from(from, 'base64'),
  decode: (bytes) => ({ from: Buffer.from(bytes).toString('base64') }),
}
