import { setImmediate as turn } from 'node:timers/promises'
import { expect, it } from 'vitest'
import type { SinkConnector, SinkTask } from '../src/connector.ts'
import { runSink } from '../src/harness/run-sink.ts'

/**
 * A task with room for only one record. It accepts the next record only after the previous record's offset is
 * committed.
 */
class SmallTask implements SinkTask<object> {
  private next = 0
  private committedUpTo = 0

  async put(records: readonly { readonly offset: number }[]): Promise<void> {
    for (const { offset } of records) {
      if (offset < this.next) continue
      if (this.next > this.committedUpTo) throw Object.assign(new Error('the memory is full'), { retriable: true })
      this.next = offset + 1
    }
  }

  flush() {
    return [{ topic: 'any', partition: 0, offset: this.next }]
  }

  committed([position]: readonly { readonly offset: number }[]): void {
    this.committedUpTo = position?.offset ?? this.committedUpTo
  }
}

it('retries records as soon as a commit frees capacity, however many attempts have failed', async () => {
  const small: SinkConnector = {
    kind: 'sink',
    name: 'small',
    version: '1',
    config: {},
    createTask: () => new SmallTask(),
  }
  await using run = await runSink(small, {})
  const records = Array.from({ length: 50 }, () => ({ topic: 'any', value: { schema: null, value: 'x' } }))
  const done = { isStored: false }
  const storing = run.put(records).then(() => (done.isStored = true))
  while (!done.isStored) {
    await run.flush()
    await turn()
  }
  await storing
  expect(await run.flush()).toEqual([{ topic: 'any', partition: 0, offset: 50 }])
})
