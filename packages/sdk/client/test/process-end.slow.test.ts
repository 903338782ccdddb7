import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, it } from 'vitest'
import { FakeCluster } from './fake-cluster.ts'

const TOPIC = 'orders'

it('a process ends by itself when its client is closed', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  const program = new URL('programs/use-and-close.ts', import.meta.url).pathname
  const child = spawn(process.execPath, [program, `127.0.0.1:${cluster.ports[0]}`, TOPIC])
  let output = ''
  child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()))
  child.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const [code] = (await once(child, 'exit')) as [number | null]
  expect({ code, output }).toEqual({ code: 0, output: 'closed\n' })
})
