import { setTimeout as sleep } from 'node:timers/promises'
import { type Application, type Instance, type InstanceOptions, outcome, UNDECODABLE, until } from './application.ts'

/** A row of docs/reference/consumer-contract.md. */
export interface Row {
  /** Causes the event, and returns what the application saw. */
  readonly observe: (application: Application) => Promise<object>
  /** Maps the text of a table cell to the result that `observe` must return. */
  readonly cells: Readonly<Record<string, object>>
}

interface Trial extends Instance {
  readonly delivered: unknown[]
}

/** How long to watch for something that a consumer must not do. */
const GRACE_MS = 300
const ALL = [0, 1, 2, 3, 4]

/**
 * Starts an instance, and lets it consume and commit the numbers 0 and 1. The instance calls `event` whenever it
 * handles the number 3.
 */
async function begin(
  application: Application,
  event: (signal?: AbortSignal) => unknown = () => undefined,
  options: InstanceOptions = {},
): Promise<Trial> {
  const delivered: unknown[] = []
  // Fetch one batch at a time, or timing would decide which batches are merged.
  const unmerged = application.mode === 'runBatches' && { maxPartitionBytes: 1 }
  await application.write([[0, 1]])
  const instance = application.start(
    async (records, signal) => {
      delivered.push(...records.map(({ value }) => value))
      if (records.some(({ value }) => value === 3)) await event(signal)
    },
    { ...options, ...unmerged },
  )
  await application.untilCommitted(2)
  return { ...instance, delivered }
}

/**
 * Waits until the instance stops by itself or commits the offset `end`. Then closes the instance and returns the
 * results of the trial.
 */
async function finish(application: Application, trial: Trial, end = 5): Promise<object> {
  let hasEnded = false
  void trial.ended.then(() => (hasEnded = true))
  await until('the consumer ends', async () => hasEnded || (await application.committed()) === end)
  await trial.close()
  const error = (await trial.ended)?.name ?? null
  const output = application.mode === 'runInTransactions' ? await application.output() : null
  const delivered =
    application.mode === 'Queue' ? trial.delivered.toSorted((a, b) => Number(a) - Number(b)) : trial.delivered
  return { delivered, committed: await application.committed(), error, output }
}

/** Starts a new instance, and returns what it receives. */
function restart(application: Application, options: InstanceOptions = {}): Promise<object> {
  const delivered: unknown[] = []
  const instance = application.start((records) => delivered.push(...records.map(({ value }) => value)), options)
  return finish(application, { ...instance, delivered })
}

async function restartAtEnd(application: Application): Promise<object> {
  const delivered: unknown[] = []
  const instance = application.start((records) => delivered.push(...records.map(({ value }) => value)), {
    onOutOfRange: 'latest',
  })
  await until('the position is reset', async () => (await instance.consumer?.lag())?.[0]?.handled === 5)
  await application.write([[5]])
  return finish(application, { ...instance, delivered }, 6)
}

async function decodingError(application: Application): Promise<object> {
  const trial = await begin(application)
  await application.write([[2, UNDECODABLE, 4]])
  return finish(application, trial)
}

async function skippedRecords(application: Application): Promise<object> {
  const trial: Trial = await begin(application, undefined, {
    onUndecodable: ({ offset }) => trial.delivered.push(String(offset)),
  })
  await application.write([[2, UNDECODABLE, 4]])
  await application.untilCommitted(5)
  await application.write([[UNDECODABLE]])
  return finish(application, trial, 6)
}

async function handlerError(application: Application): Promise<object> {
  const trial = await begin(application, () => Promise.reject(new RangeError('the handler fails')))
  await application.write([[2, 3, 4]])
  return finish(application, trial)
}

async function pause(application: Application): Promise<object> {
  const partition = { topic: application.name, partition: 0 }
  const trial: Trial = await begin(application, () => trial.consumer?.pause(partition))
  if (trial.consumer === null) {
    await trial.close()
    await application.write([[2, 3, 4]])
    return { next: await restart(application) }
  }
  await application.write([[2, 3, 4], [5]])
  await until('3 is committed', async () => (await application.committed()) > 3)
  await sleep(GRACE_MS)
  const paused = { last: trial.delivered.at(-1), committed: await application.committed() }
  trial.consumer.resume(partition)
  return { paused, ...(await finish(application, trial, 6)) }
}

async function seek(application: Application): Promise<object> {
  let calls = 0
  const partition = { topic: application.name, partition: 0 }
  const trial: Trial = await begin(application, () => calls++ === 0 && trial.consumer?.seek(partition, { offset: 1 }))
  await application.write([[2, 3, 4]])
  if (trial.consumer !== null) return finish(application, trial)
  const refusal = await outcome(application.moveOffset(1))
  await finish(application, trial)
  await application.moveOffset(1)
  return { refusal, next: await restart(application) }
}

/** Causes a rebalance. The range assignor is eager, so every rebalance revokes the member's partition. */
async function rebalance(application: Application): Promise<object> {
  const eager = { protocol: 'classic', assignor: 'range' } as const
  const mayEnd = Promise.withResolvers<void>()
  const uncommitted: number[] = []
  const onRevoke = async (): Promise<unknown> =>
    uncommitted.push(trial.delivered.length - (await application.committed()))
  const trial: Trial = await begin(application, () => mayEnd.promise, { ...eager, onRevoke })
  await application.write([[2, 3, 4]])
  await until('3 is delivered', () => trial.delivered.includes(3))
  const other = application.start((records) => trial.delivered.push(...records.map(({ value }) => value)), eager)
  await sleep(GRACE_MS)
  mayEnd.resolve()
  await until('the partition is released', () => trial.consumer === null || uncommitted.length > 0)
  const result = await finish(application, trial)
  await other.close()
  return { ...result, uncommittedAtRelease: uncommitted[0] }
}

/** Builds the row for a committed offset outside the log, which holds only offsets 3 and 4. */
function outOfRange(offset: number, queueCell: Row['cells']): Row {
  const earliest = { delivered: [3, 4], committed: 5, error: null }
  return {
    async observe(application) {
      await application.write([ALL])
      await application.client.admin.deleteRecords(application.name, 0, 3)
      const results: Record<string, object> = {}
      for (const onOutOfRange of ['earliest', 'fail', 'latest'] as const) {
        await application.moveOffset(offset)
        results[onOutOfRange] = await (onOutOfRange === 'latest'
          ? restartAtEnd(application)
          : restart(application, { onOutOfRange }))
        if (application.mode === 'Queue' && (offset > 5 || onOutOfRange === 'fail')) break
      }
      return results
    },
    cells: {
      'Follows `onOutOfRange`: the first record, the end, or an error.': {
        earliest,
        latest: { delivered: [5], committed: 6, error: null },
        fail: { delivered: [], committed: offset, error: 'KafkaError' },
      },
      ...queueCell,
    },
  }
}

async function close(application: Application): Promise<object> {
  const trial: Trial = await begin(application, async () => {
    void trial.close()
    await sleep(50)
  })
  await application.write([[2, 3, 4], [5]])
  const result = await finish(application, trial, 6)
  return { ...result, uncommitted: trial.delivered.length - (await application.committed()) }
}

async function closeDeadline(application: Application): Promise<object> {
  const begun = Promise.withResolvers<AbortSignal | undefined>()
  const mayEnd = Promise.withResolvers<void>()
  const trial = await begin(application, (signal) => {
    begun.resolve(signal)
    return mayEnd.promise
  })
  await application.write([[2, 3, 4]])
  const signal = await begun.promise
  if (!trial.delivered.includes(4)) await application.untilCommitted(3)
  await trial.close({ timeoutMs: 50 })
  // A `for await` loop gets no abort signal, so unblock its body to let the loop end.
  if (signal === undefined) mayEnd.resolve()
  return { ...(await finish(application, trial)), isAborted: signal?.aborted }
}

export const ROWS: Readonly<Record<string, Row>> = {
  'Decoding error': {
    observe: decodingError,
    cells: {
      'Delivers and commits all earlier records of the partition, then stops with `DecodingError`.': {
        delivered: [0, 1, 2],
        committed: 3,
        error: 'DecodingError',
      },
      'Writes a dead letter, and continues.': { delivered: [0, 1, 2, 4], committed: 5, error: null },
    },
  },
  'Decoding error with `onUndecodable`': {
    observe: skippedRecords,
    cells: {
      "Calls it in the record's turn, commits the record, and continues.": {
        delivered: [0, 1, 2, '3', 4, '5'],
        committed: 6,
        error: null,
      },
    },
  },
  'Handler error': {
    observe: handlerError,
    cells: {
      'Commits up to the record, and stops with the error.': {
        delivered: [0, 1, 2, 3],
        committed: 3,
        error: 'RangeError',
      },
      'Commits up to the batch, and stops with the error.': { delivered: ALL, committed: 2, error: 'RangeError' },
      'Aborts the transaction, and stops with the error.': { output: [0, 1], committed: 2, error: 'RangeError' },
      'Retries the record, then writes a dead letter, and continues.': {
        delivered: [0, 1, 2, 3, 3, 4],
        committed: 5,
        error: null,
      },
    },
  },
  Pause: {
    observe: pause,
    cells: {
      'Commits the current record. The next one waits for `resume`.': {
        paused: { last: 3, committed: 4 },
        delivered: [...ALL, 5],
      },
      'Commits the current batch. The next one waits for `resume`.': {
        paused: { last: 4, committed: 5 },
        delivered: [...ALL, 5],
      },
      'Has no `pause`. Close the worker; the next one continues.': { next: { delivered: [2, 3, 4] } },
    },
  },
  Seek: {
    observe: seek,
    cells: {
      'Continues at the new offset after the current record.': { delivered: [0, 1, 2, 3, 1, 2, 3, 4], committed: 5 },
      'Continues at the new offset after the current batch.': { delivered: [...ALL, 1, 2, 3, 4], committed: 5 },
      "Has no `seek`. The group's offsets can be changed only while no worker runs.": {
        refusal: { codeName: 'NON_EMPTY_GROUP' },
        next: { delivered: [1, 2, 3, 4] },
      },
    },
  },
  Rebalance: {
    observe: rebalance,
    cells: {
      'Finishes and commits what is in progress before it releases the partition. Nothing is delivered twice.': {
        uncommittedAtRelease: 0,
        delivered: ALL,
        committed: 5,
      },
      'Keeps the records that it has locked. Nothing is delivered twice.': { delivered: ALL, committed: 5 },
    },
  },
  'Offset below the log': outOfRange(1, {
    'Follows `onOutOfRange`: the first record, or an error.': {
      earliest: { delivered: [3, 4], committed: 5 },
      fail: { delivered: [], committed: 1, error: 'KafkaError' },
    },
  }),
  'Offset above the log': outOfRange(1_000, {
    'Continues at the end of the log.': { earliest: { delivered: [], committed: 5 } },
  }),
  Close: {
    observe: close,
    cells: {
      'Finishes and commits the current record.': { delivered: [0, 1, 2, 3], committed: 4, error: null },
      'Finishes and commits the current batch.': { delivered: ALL, committed: 5, error: null },
      'Finishes and accepts the records that it has started, and releases the others.': { uncommitted: 0, error: null },
    },
  },
  'Close deadline expires': {
    observe: closeDeadline,
    cells: {
      'Does not commit the current record.': { committed: 3, error: null },
      'Does not commit the current batch.': { committed: 2, error: null },
      "Aborts the handler's `signal`, and resolves without committing the record.": {
        isAborted: true,
        committed: 3,
        error: null,
      },
      "Aborts the handler's `signal`, and resolves without committing the batch.": {
        isAborted: true,
        committed: 2,
        error: null,
      },
      "Aborts the handler's `signal` and the transaction, and resolves.": {
        isAborted: true,
        output: [0, 1],
        committed: 2,
        error: null,
      },
    },
  },
}
