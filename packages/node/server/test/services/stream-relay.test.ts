import { MemoryStreams } from '@millrace/runtime'
import { expect, test } from 'vitest'
import { Channel } from '../../src/services.ts'
import { StreamRelay } from '../../src/services/stream-relay.ts'

test('large responses reach the service process intact through one reused buffer', async () => {
  const at = { host: 'node', port: 80 }
  const responses = [1, 2, 3].map((value) => Buffer.alloc(100_000, value))
  const streams = new MemoryStreams()
  streams.listen(
    at,
    (stream) => ({ opened: () => void stream.write(responses), data() {}, drained() {}, closed() {} }),
    () => {},
  )
  const buffers = new Set<ArrayBufferLike>()
  const copies: Buffer[] = []
  await new Promise<void>((resolve) => {
    const channel = new Channel((message) => {
      if (!('method' in message) || message.method !== 'data') return
      const chunk = message.args[1] as Uint8Array
      buffers.add(chunk.buffer)
      if (copies.push(Buffer.from(chunk)) === responses.length) resolve()
    })
    void new StreamRelay(channel, (to, _, handler) => streams.connect(to, handler))
    channel.receive({ id: null, method: 'connect', args: [-1, at] })
  })
  expect([Buffer.concat(copies).equals(Buffer.concat(responses)), buffers.size]).toEqual([true, 1])
})
