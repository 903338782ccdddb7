import { PassThrough } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { packets } from '../src/binlog/packets.ts'

it('keeps waiting if the idle timeout exceeds the maximum timer delay', async () => {
  const socket = new PassThrough()
  const reading = packets(socket, 3 * (2 ** 31 - 1)).next()
  // An overflowed timer would fire after 1 ms, before this sleep ends.
  await sleep(5)
  socket.write(Buffer.from([1, 0, 0, 0, 42]))
  expect(await reading).toEqual({ done: false, value: [Buffer.from([42])] })
})

it('times out on a silent connection', async () => {
  await expect(packets(new PassThrough(), 1).next()).rejects.toMatchObject({ retriable: true })
})
