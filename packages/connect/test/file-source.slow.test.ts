import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { fileSource } from '../src/file/file-source.ts'
import { runSource } from '../src/harness/run-source.ts'

const folder = mkdtempSync(join(tmpdir(), 'file-source-'))
const file = join(folder, 'lines.txt')
afterAll(() => rmSync(folder, { recursive: true }))

it('reads a long line, and refuses one that no broker accepts', async () => {
  const line = 'x'.repeat(1_000_000)
  writeFileSync(file, `${line}\n`)
  await using run = await runSource(fileSource, { file, topic: 'lines' })
  expect(await run.take(1)).toMatchObject([{ value: { value: line } }])
  writeFileSync(file, Buffer.alloc(150 * 2 ** 20, 'x'))
  const failing = await runSource(fileSource, { file, topic: 'lines' })
  await expect(failing.take(1)).rejects.toThrow(/a line with more than 100 MiB/)
  await failing.stop().catch(() => undefined)
})
