import type { Client } from '@millrace/client'
import { expect, it } from 'vitest'
import { Input, openFeed } from '../../../src/run/input/input.ts'

it('keeps reading when a task consumes a batch in the microtask after it has arrived', async () => {
  const next = { offset: 0 }
  async function* batches(): AsyncGenerator<readonly { offset: number }[]> {
    while (next.offset < 10) yield [{ offset: next.offset++ }]
  }
  const client = { consumer: () => ({ batches, position: [next] }) } as unknown as Client
  const position = { topic: 'orders', partition: 0, offset: 0 }
  const input = new Input(openFeed(client, position), position, {
    changed: () => undefined,
    failed: () => undefined,
    now: () => 0,
  })
  // Consume from microtasks, as a task does when it resumes after loading a schema for another input.
  for (let turn = 0; turn < 1000; turn++) {
    await Promise.resolve()
    if (input.head !== undefined) input.consume()
  }
  expect(input.offset).toBe(10)
})
