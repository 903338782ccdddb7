import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { DIRECTORY_LOCK, lockDirectory } from '../src/index.ts'

let folder: string

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'millrace-lock-'))
})

afterEach(() => rmSync(folder, { recursive: true, force: true }))

describe('a folder lock', () => {
  it('can be held only once until it is released', async () => {
    const lock = await lockDirectory(folder)
    await expect(lockDirectory(folder)).rejects.toMatchObject({ code: 'DIRECTORY_LOCKED' })
    await lock.release()
    await (await lockDirectory(folder)).release()
  })

  it('is free again when the process that holds it is killed', async () => {
    const runtime = new URL('../src/index.ts', import.meta.url).href
    const program = `const { lockDirectory } = await import('${runtime}'); await lockDirectory(process.argv[1]); console.log('locked'); setInterval(() => {}, 1000)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', program, folder], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    await once(child.stdout, 'data')
    await expect(lockDirectory(folder)).rejects.toMatchObject({ code: 'DIRECTORY_LOCKED' })
    const gone = once(child, 'exit')
    child.kill('SIGKILL')
    await gone
    await (await lockDirectory(folder)).release()
  })

  it('is created again when its files are damaged', async () => {
    await (await lockDirectory(folder)).release()
    rmSync(join(folder, DIRECTORY_LOCK, 'CURRENT'))
    const lock = await lockDirectory(folder)
    await expect(lockDirectory(folder)).rejects.toMatchObject({ code: 'DIRECTORY_LOCKED' })
    await lock.release()
  })
})
