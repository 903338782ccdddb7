import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { DIRECTORY_LOCK, lockDirectory } from '../src/index.ts'

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'millrace-lock-'))
})

afterEach(() => rmSync(directory, { recursive: true, force: true }))

describe('a directory lock', () => {
  it('can be held only once until it is released', async () => {
    const lock = await lockDirectory(directory)
    await expect(lockDirectory(directory)).rejects.toMatchObject({ code: 'DIRECTORY_LOCKED' })
    await lock.release()
    await (await lockDirectory(directory)).release()
  })

  it('is free again when the process that holds it is killed', async () => {
    const runtime = new URL('../src/index.ts', import.meta.url).href
    const program = `const { lockDirectory } = await import('${runtime}'); await lockDirectory(process.argv[1]); console.log('locked'); setInterval(() => {}, 1000)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', program, directory], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    await once(child.stdout, 'data')
    await expect(lockDirectory(directory)).rejects.toMatchObject({ code: 'DIRECTORY_LOCKED' })
    const gone = once(child, 'exit')
    child.kill('SIGKILL')
    await gone
    await (await lockDirectory(directory)).release()
  })

  it('is created again when its files are damaged', async () => {
    await (await lockDirectory(directory)).release()
    rmSync(join(directory, DIRECTORY_LOCK, 'CURRENT'))
    const lock = await lockDirectory(directory)
    await expect(lockDirectory(directory)).rejects.toMatchObject({ code: 'DIRECTORY_LOCKED' })
    await lock.release()
  })
})
