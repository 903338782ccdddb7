import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, it } from 'vitest'

it('a process ends by itself after its clusters were closed, failed to start or were killed', async () => {
  const program = new URL('programs/open-and-close.ts', import.meta.url).pathname
  const child = spawn(process.execPath, [program])
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const [code] = (await once(child, 'close')) as [number | null]
  expect(output.split('\n')).toEqual([
    'close',
    'await using',
    'kill while a node starts',
    'Node 2 was killed or stopped before it was ready.',
    'failed start',
    'Port PORT on 127.0.0.1 is in use by another program.',
    'all closed',
    '',
  ])
  expect(code).toBe(0)
})
