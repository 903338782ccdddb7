import type { OperatorFactory } from '../graph/node.ts'
import { SmallJson } from '../json/small-json.ts'
import { NO_HEADERS, OldValue, refusePromise, Row } from '../row.ts'
import type { Job } from '../task/jobs.ts'
import type { StepContext } from '../task/step-context.ts'
import type { Format, FormatContext } from '@millrace/client'
import { forState } from '../task/state-format.ts'
import { asBytes } from '../task/topic-limits.ts'
import { withoutTag } from '../task/writer-schemas.ts'
import { digest, EmittedRows, isSameValue } from './emitted-rows.ts'
import type { Join } from './stream-join.ts'
import { type Send, type Subscriber, Subscribers } from './subscribers.ts'
import { emitChange, orNothing, type ReadableTable, StoredRecord } from './tables.ts'

// A foreign-key join takes three steps, because a left row and the right row that it refers to can be in different
// partitions:
//
// 1. `subscribe` runs in the left table's task. It sends a subscription for each row's foreign key through a
//    repartition topic.
// 2. `respond` runs in the right table's task. It stores the subscription and sends back the right value, both
//    immediately and whenever that value changes.
// 3. `resolve` runs in the left table's task. It joins the response with the current left row, unless that row's
//    foreign key has changed in the meantime.

/** A message with which a left key subscribes to a right key, or unsubscribes. */
export interface Subscription extends Subscriber {
  readonly isOver: boolean
  /** See `Row.wasLost`. The response repeats it, because a row without a match then needs a tombstone. */
  readonly wasLost?: true
  /**
   * The foreign key in Base64. It is set only if the foreign key could not be encoded as the key of the subscription
   * record.
   */
  readonly refused?: string
}

/**
 * Builds a substitute for a subscription whose foreign key does not fit the right table's key schema. No right row can
 * have such a key. The subscription must still be sent, because without a response the left row would keep its previous
 * match.
 */
export function withoutKey(rightKeys: TextFormat<unknown>): (unsent: Row) => Pick<Row, 'key' | 'value'> {
  return ({ key, value }) => ({
    key: null,
    value: { ...(value as Subscription), refused: rightKeys.encode(key) } satisfies Subscription,
  })
}

/** A response with the right key (`of`) and its value, both in Base64. The value is null if the key does not exist. */
export interface SubscriptionResponse {
  readonly of: string
  readonly value: string | null
  readonly wasLost?: true
}

/**
 * Builds a substitute for a response whose right value cannot be written. The substitute reports the right row as
 * missing, so that the join result does not keep an outdated right value.
 */
export function withoutValue({ key, value }: Row): Pick<Row, 'key' | 'value'> {
  return { key, value: { of: (value as SubscriptionResponse).of, value: null } satisfies SubscriptionResponse }
}

/** Converts keys and values to strings and back, so that messages of any type fit into JSON. */
export interface TextFormat<T> {
  /** Returns the same text for equal values, whichever version of their schema they have. */
  encode(value: T): string
  /** Returns a text that also names the value's schema, so that another version can convert it. */
  encodeWithSchema(value: T): string
  decode(text: string): T
}

export function asText<T>(given: Format<T>, context: FormatContext): TextFormat<T> {
  const format = SmallJson.for(forState(given))
  const plain = format.readerSchema === undefined ? (bytes: Uint8Array) => bytes : withoutTag
  return {
    encode: (value) => toBase64(plain(format.encode(value, context))),
    encodeWithSchema: (value) => toBase64(format.encode(value, context)),
    decode: (text) => format.decode(Buffer.from(text, 'base64'), context),
  }
}

function toBase64(encoded: Uint8Array): string {
  return asBytes(encoded).toBase64()
}

/** Represents an empty key. Its Base64 form, the empty string, is reserved for the head of the subscriber list. */
const EMPTY_KEY = '='

type ForeignKeyExtractor = (value: unknown) => unknown

/**
 * Returns a function that extracts the foreign key from a left value, along with the key's Base64 form. That function
 * throws if the key cannot be encoded, because a subscription for it would never get a response.
 */
function references(
  context: StepContext,
  keyOf: ForeignKeyExtractor,
  keys: TextFormat<unknown>,
): (left: unknown) => { readonly key: unknown; readonly of: string } | null {
  return (left) => {
    const key = left === null ? null : (keyOf(left) ?? null)
    refusePromise(key, 'the key')
    return key === null ? null : { key, of: keys.encode(context.equalKey(key)) }
  }
}

/** The table of one side, with the formats of its keys and values. */
export interface Side {
  readonly table: ReadableTable
  readonly keys: TextFormat<unknown>
  readonly values: TextFormat<unknown>
  /** The name of this side's `EmittedRows` store. */
  readonly emitted: string
}

export interface ForeignKeyJoin extends Join {
  /** The name of the step that resolves the responses, and of its store. */
  readonly name: string
  /** The name of the store that has the `Match` of each left row. */
  readonly matches: string
  readonly keyOf: ForeignKeyExtractor
  readonly left: Side
  readonly right: Side
}

/** Hashes a value. All values that the format cannot encode have the same digest. */
function digestOf({ values }: Side, value: unknown): string {
  return digest(orNothing(() => values.encode(value)).value ?? '')
}

/**
 * What is recorded for a left row. `from` is its key, and `to` is its foreign key, if any. `digest` is a hash of both
 * the row's value and the join's kind.
 */
type Referrer = readonly [from: string, digest: string] | readonly [from: string, digest: string, to: string]

export function subscribe({ name, keyOf, kind, left, right }: ForeignKeyJoin): OperatorFactory {
  const version = digest(kind)
  return (context) => {
    const emit = context.output()
    const { partition } = context
    const reference = references(context, keyOf, right.keys)
    const encode = (key: unknown): string => left.keys.encode(key) || EMPTY_KEY
    const send = (row: Row, [, , to]: Referrer, message: Omit<Subscription, 'partition'>): void => {
      if (to !== undefined) emit(new Row(right.keys.decode(to), { ...message, partition } satisfies Subscription, row))
    }
    const rows = new EmittedRows<Referrer>(context, {
      table: left.table,
      store: left.emitted,
      project(record, before) {
        const { key, value } = record
        // When a row is recomputed from the state, reuse the key bytes that were recorded for it. A key read from the
        // state can have a different field order than the original record's key, which would change the result's key
        // bytes.
        const from = record instanceof StoredRecord && before !== null ? before[0] : encode(key)
        const own = [from, version + digestOf(left, value)] as const
        const to = reference(value)
        return to === null ? own : [...own, right.keys.encode(to.key)]
      },
      replace(row, before, after) {
        // Unsubscribe with both the recorded key bytes and this record's key bytes. The two can differ in field order,
        // and a subscription from an earlier library release used the record's bytes.
        if (before !== null)
          for (const from of new Set([before[0], encode(row.key)]))
            if (from !== after?.[0] || before[2] !== after[2]) send(row, before, { from, isOver: true })
        if (after === null) return
        send(row, after, { from: after[0], isOver: false, ...(before === null && row.wasLost && { wasLost: true }) })
      },
      corrected: (row, [from]) => context.receiver(name)(new Row(left.keys.decode(from), row.value, row), 1),
    })
    return (row) => rows.receive(row)
  }
}

/** Responds to subscriptions (input 0), and notifies subscribers of changes to the right table (input 1). */
export function respond(store: string, right: Side): OperatorFactory {
  const { table, keys, values } = right
  return (context) => {
    const lookup = table.read(context)
    const emit = context.output()
    const sender = (of: string, row: Row, wasLost?: true): Send => {
      let response: SubscriptionResponse | undefined
      return (to) => {
        if (response === undefined) {
          const { value, error } = orNothing(() => (row.value === null ? null : values.encodeWithSchema(row.value)))
          response = wasLost ? { of, value, wasLost } : { of, value }
          if (error !== undefined) context.failed(error.cause, row)
        }
        emit(new Row(to, response, row))
      }
    }
    const current = (key: unknown, time: number): Row => {
      const { value = null, timestamp } = lookup(key)
      return new Row(key, value, { timestamp: context.resultTime(time, timestamp), headers: NO_HEADERS })
    }
    const subscribers = new Subscribers(context, store, (of, time) => sender(of, current(keys.decode(of), time)))
    const rows = new EmittedRows(context, {
      table,
      store: right.emitted,
      project: ({ value }) => [digestOf(right, value)],
      replace(row) {
        const of = keys.encode(context.equalKey(row.key))
        subscribers.notify(of, row.timestamp, sender(of, row))
      },
    })
    return (row, input) => {
      if (input === 1) return rows.receive(row)
      const { refused, isOver, wasLost, ...subscriber } = row.value as Subscription
      const of = keys.encode(context.equalKey(refused === undefined ? row.key : keys.decode(refused)))
      if (refused !== undefined) return sender(of, new Row(null, null, row), wasLost)(subscriber)
      if (isOver) return subscribers.remove(of, subscriber.from, row.timestamp)
      subscribers.add(of, subscriber, row.timestamp)
      sender(of, current(row.key, row.timestamp), wasLost)(subscriber)
    }
  }
}

/** What a result was computed from: the digest of the left value, and the right value in Base64 if there was one. */
type Match = readonly [left: string, right: string | null]

/** The old value of a row for which `wasLost` is true. */
const LOST = new OldValue<null>(
  () => null,
  { timestamp: -Infinity },
  () => true,
)

/**
 * Joins the right side's responses (input 0) with the left table (input 1). The results must be stored, because the
 * right values arrive only as messages and cannot be looked up again. So are these values: there is no way to tell
 * whether `merge` has changed, so after each start a background job applies it to all rows, and emits what differs.
 */
export function resolve(join: ForeignKeyJoin): OperatorFactory {
  const { name: store, keyOf, left: leftSide, right } = join
  const [{ table }, { keys }] = [leftSide, right]
  return (context) => {
    const results = context.store<unknown, unknown>(store)
    const matches = context.store<unknown, Match>(join.matches)
    const lookup = table.read(context)
    const emit = context.output()
    const reference = references(context, keyOf, keys)
    const change = (row: Row, compute: () => unknown): void => {
      const { value: old, timestamp, headers } = results.entry(row.key)
      const previous = { store, key: row.key, value: old, timestamp, headers }
      const { value, error } = orNothing(() => {
        const joined = compute()
        refusePromise(joined, 'the value')
        if (joined !== null) results.set(row.key, joined, row.timestamp, row.headers)
        return joined
      })
      if (value === null) results.delete(row.key, row.timestamp)
      const hadValue = (): boolean => old !== undefined || row.wasLost
      const result = new Row(row.key, value, row, new OldValue(() => old ?? null, previous, hadValue))
      context.changes.during(previous, () => emitChange(emit, result))
      if (error !== undefined) throw error.cause
    }
    context.inBackground(() => recomputeAll(context, join, change))
    return (row, input) => {
      if (input === 0) context.expireJoined(row.key, row.timestamp)
      const lost = input === 0 && (row.value as SubscriptionResponse).wasLost ? LOST : null
      const { value: left = null, timestamp } = input === 1 ? row : lookup(row.key)
      // Ignore an error here, because the `subscribe` step has already reported it.
      const refersTo = orNothing(() => reference(left)).value
      // If the response is outdated, the row that it was meant for must still be deleted.
      if (
        lost !== null &&
        refersTo?.of !== (row.value as SubscriptionResponse).of &&
        results.get(row.key) === undefined
      )
        change(new Row(row.key, null, row, lost), () => null)
      const match = (value: string | null): void => {
        if (left === null) matches.delete(row.key, row.timestamp)
        else matches.set(row.key, [digestOf(leftSide, left), value], row.timestamp)
      }
      // A row without a foreign key will receive no response, so update its result now.
      if (refersTo === null) {
        match(null)
        return change(row, () => (left === null ? null : merged(join, left, null)))
      }
      if (input === 1) return
      const { of, value } = row.value as SubscriptionResponse
      if (refersTo.of !== of) return
      // A result without a match is from an earlier release, whose rows all subscribe again to get one.
      const result = results.get(row.key)
      const earlier = result !== undefined && matches.get(row.key) === undefined ? result : undefined
      match(value)
      if (earlier !== undefined && orNothing(() => isSameValue(earlier, merged(join, left, value))).value === true)
        return
      // Use the left row's timestamp if it is later than the response's. Otherwise the new result could have an older
      // timestamp than the result that it replaces, and a downstream `asOf` join would see the two in the wrong order.
      const source = { timestamp: context.resultTime(row.timestamp, timestamp), headers: row.headers }
      change(new Row(row.key, null, source, lost), () => merged(join, left, value))
    }
  }
}

function merged({ kind, merge, right }: ForeignKeyJoin, left: unknown, value: string | null): unknown {
  if (value !== null) return merge(left, right.values.decode(value))
  return kind === 'left' ? merge(left, null) : null
}

/** Corrects the results that this version computes differently. A row whose left value has changed gets a response. */
function* recomputeAll(
  context: StepContext,
  join: ForeignKeyJoin,
  change: (row: Row, compute: () => unknown) => void,
): Job {
  const [results, matches] = [context.store(join.name), context.store<unknown, Match>(join.matches)]
  const [lookup, referrers] = [join.left.table.read(context), context.store<unknown, Referrer>(join.left.emitted)]
  let hasFailed = false
  yield* context.scan(join.matches).each((key) => {
    const { value: match, timestamp: matchedAt } = matches.entry(key)
    const [from] = referrers.get(key) ?? []
    const left = orNothing(() => lookup(key).value).value ?? null
    if (match === undefined || from === undefined || left === null || digestOf(join.left, left) !== match[0]) return
    const { value: old = null, timestamp, headers = NO_HEADERS } = results.entry(key)
    const { value, error } = orNothing(() => merged(join, left, match[1]))
    hasFailed ||= error !== undefined
    if (error !== undefined || orNothing(() => isSameValue(old, value)).value !== false) return
    const row = new Row(join.left.keys.decode(from), null, { timestamp: Math.max(timestamp, matchedAt), headers })
    context.resume(row, null, () => change(row, () => value))
  })
  if (hasFailed)
    context.warn?.(
      `the function of ${join.name} fails for some rows, which keep their results until they are written again`,
    )
}
