import { MillraceError } from '@millrace/base'
import { any, optionNames, checkOptions } from '../arguments.ts'
import { type Duration, positiveMs, durationMs } from '../duration.ts'
import type { OperatorFactory } from '../graph/node.ts'
import type { RecordFunction, StreamRecord } from '../row.ts'
import { type AsyncCalls, AsyncOperator } from '../steps/async-calls.ts'

export interface AsyncOptions {
  /** The maximum number of concurrent calls per task. Default: 16. */
  readonly concurrency?: number
  /** Whether results are emitted in the order of their records. Default: true. */
  readonly ordered?: boolean
  /** The timeout for each call. By default, a call fails only after it has blocked a commit for an hour. */
  readonly timeout?: Duration
}

export interface PredictOptions extends AsyncOptions {
  /** The maximum number of values in one call of the model. Default: 64. */
  readonly maxBatch?: number
  /** How long a record may wait for its batch to fill. Default: 10 ms. */
  readonly maxWait?: Duration
}

const ASYNC = { concurrency: any, ordered: any, timeout: any }
const MAP_ASYNC = optionNames<AsyncOptions>(ASYNC)
const PREDICT = optionNames<PredictOptions>({ ...ASYNC, maxBatch: any, maxWait: any })

export function mapAsync<K, V>(change: RecordFunction<K, V, Promise<unknown>>, options: AsyncOptions): OperatorFactory {
  checkOptions('stream.mapAsync', MAP_ASYNC, options)
  const call: AsyncCalls['call'] = async ([row]) => [await change(row?.value as V, row as StreamRecord<K, V>)]
  return asyncStep(call, { maxBatch: 1, maxWait: 0 }, options)
}

export function predict<V, P>(
  model: (values: readonly V[]) => Promise<readonly P[]> | readonly P[],
  options: PredictOptions,
  merge: (value: V, prediction: P) => unknown,
): OperatorFactory {
  checkOptions('stream.predict', PREDICT, options)
  const call: AsyncCalls['call'] = async (rows) => {
    const values = rows.map((row) => row.value as V)
    const result = model(values)
    // Copy the predictions at once. A model may reuse its buffer, and the `map` of a typed array yields only numbers.
    const predictions = Array.from('then' in result ? await result : result)
    if (predictions.length !== rows.length)
      throw new TypeError(`the model returned ${predictions.length} results for ${rows.length} values`)
    return predictions.map((prediction, index) => merge(rows[index]?.value as V, prediction))
  }
  return asyncStep(call, options, options)
}

function asyncStep(call: AsyncCalls['call'], batching: PredictOptions, options: AsyncOptions): OperatorFactory {
  const { maxBatch = 64, maxWait = 10 } = batching
  const { concurrency = 16, ordered: isOrdered = true, timeout } = options
  const batches = { maxBatch: atLeastOne(maxBatch, 'maxBatch'), maxWaitMs: durationMs(maxWait, 'maxWait') }
  const timeoutMs = timeout === undefined ? Infinity : positiveMs(timeout, 'timeout')
  const calls = { call, ...batches, concurrency: atLeastOne(concurrency, 'concurrency'), isOrdered, timeoutMs }
  return (context) => new AsyncOperator(context, calls).receive
}

function atLeastOne(value: number, what: string): number {
  if (Number.isSafeInteger(value) && value > 0) return value
  throw new MillraceError('CONFIG_INVALID', `${what} must be an integer of at least 1, not ${value}`, {
    fix: 'Give 1 or more.',
  })
}
