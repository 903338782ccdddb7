import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { expect, it } from 'vitest'
import { type CommandProcess, withCommandProcess } from '../../src/command-process.ts'
import { registryAt } from '../../src/dev/own-registry.ts'

it.each([
  ['never answers', () => undefined],
  ['ends in the middle of its answer', (socket: Socket) => socket.end('HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\na')],
  ['answers something else', (socket: Socket) => socket.end('HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}')],
])('there is no registry where another program %s', async (_, answer) => {
  const sockets: Socket[] = []
  const other = createServer((socket) => {
    sockets.push(socket)
    socket.on('error', () => undefined).once('data', () => void answer(socket))
  })
  await once(other.listen(0, '127.0.0.1'), 'listening')
  const { port } = other.address() as AddressInfo
  const stderr = new PassThrough({ encoding: 'utf8' })
  const command = { stderr } as unknown as CommandProcess
  expect(await withCommandProcess(command, () => registryAt(`http://127.0.0.1:${port}`, 'a', 300))).toBeNull()
  expect(stderr.read()).toContain(`The schema registry does not respond on port ${port},`)
  for (const socket of sockets) socket.destroy()
  other.close()
})
