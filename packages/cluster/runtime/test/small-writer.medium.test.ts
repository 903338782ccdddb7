import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { SeededRandom } from '../src/random.ts'
import { MAX_SMALL_WRITE_BYTES, SmallWriter } from '../src/streams/small-writer.ts'

async function socketPair() {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const near = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')])
  server.close()
  onTestFinished(() => [near, far].forEach((socket) => socket.destroy()))
  return { near, far: far as Socket }
}

function write(writer: SmallWriter, ...parts: Uint8Array[]) {
  for (const part of parts) writer.add(part)
  writer.flush()
}

test.each([1, 2, 3])('keeps the order of all writes while the peer pauses and resumes (seed %i)', async (seed) => {
  const random = new SeededRandom(String(seed))
  const { near, far } = await socketPair()
  const writer = new SmallWriter(near)
  const [sent, received]: [Buffer[], Buffer[]] = [[], []]
  far.on('data', (chunk: Buffer) => received.push(chunk))
  const send = (isSmall: boolean): void => {
    const bytes = Buffer.alloc(1 + random.below(MAX_SMALL_WRITE_BYTES), `${sent.length},`)
    sent.push(Buffer.from(bytes))
    if (!isSmall) return void near.write(bytes)
    const cut = random.below(bytes.length)
    write(writer, bytes.subarray(0, cut), bytes.subarray(cut))
    bytes.fill(0)
  }
  for (let round = 0; round < 3; round++) {
    far.pause()
    while (near.writableLength === 0) send(true)
    far.resume()
    for (let step = 0; step < 200 || near.writableLength > 0; step++) {
      if (step < 200) send(random.below(4) > 0)
      await nextTurn()
    }
  }
  near.end()
  await once(far, 'end')
  expect(Buffer.concat(received).equals(Buffer.concat(sent))).toBe(true)
})

test('writes nothing to the next owner of a closed descriptor', async () => {
  const closed = await socketPair()
  const writer = new SmallWriter(closed.near)
  for (const socket of Object.values(closed)) await once(socket.destroy(), 'close')
  const { near, far } = await socketPair()
  write(writer, Buffer.from('late'))
  const reads = [buffer(near), buffer(far)]
  near.end()
  expect((await Promise.all(reads)).map(String)).toEqual(['', ''])
})

test('lets the stream report a connection that the peer has reset', async () => {
  const { near, far } = await socketPair()
  const failed = once(near, 'error')
  far.resetAndDestroy()
  write(new SmallWriter(near), Buffer.from('late'))
  expect((await failed)[0].code).toMatch(/^(EPIPE|ECONNRESET)$/)
})
