import { execFile, execFileSync } from 'node:child_process'
import { mkdtempSync, chmodSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { HAS_DATABASE, runShop } from './run.ts'

const START = join(import.meta.dirname, '../../../examples/shop/src/start.ts')
const POLL = { timeout: 240_000, interval: 250 }

/** Creates a directory for TMPDIR that PostgreSQL's OS user can access. */
function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-start-'))
  chmodSync(directory, 0o755)
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

/** Returns the running processes that inherited this TMPDIR or have it in their arguments. */
function processesIn(directory: string): string[] {
  const lines = execFileSync('ps', ['axeww', '-o', 'pid=,command='], { encoding: 'utf8', maxBuffer: 1 << 28 }).split(
    '\n',
  )
  return lines.filter((line) => line.includes(directory)).map((line) => line.trim().slice(0, 200))
}

describe.skipIf(!HAS_DATABASE)('the command of the shop', { timeout: 600_000 }, () => {
  it('prints a clean verdict at Ctrl-C, and leaves no process and no file', async () => {
    const TMPDIR = temporaryDirectory()
    const shop = runShop([process.execPath, START], { env: { ...process.env, TMPDIR } })
    await expect.poll(() => shop.line('error') ?? shop.line('ready'), POLL).toMatchObject({ username: 'admin' })
    await expect.poll(() => shop.lines('progress').at(-1)?.['emails'], POLL).toBeGreaterThan(0)
    expect(processesIn(TMPDIR).length).toBeGreaterThan(9)
    shop.signal('SIGINT')
    const exitCode = await shop.exitCode
    expect(shop.line('verdict')).toMatchObject({ problems: [] })
    expect(exitCode).toBe(0)
    expect(processesIn(TMPDIR)).toEqual([])
    expect(readdirSync(TMPDIR).filter((name) => name.startsWith('millrace'))).toEqual([])
  })

  it('takes its processes with it when it is killed', async () => {
    const TMPDIR = temporaryDirectory()
    const shop = runShop([process.execPath, START], { env: { ...process.env, TMPDIR } })
    await expect.poll(() => processesIn(TMPDIR).length, POLL).toBeGreaterThan(9)
    shop.signal('SIGKILL')
    await expect.poll(() => processesIn(TMPDIR), POLL).toEqual([])
  })
})

it.each([['--seconds', 'soon'], ['--rate', '0'], ['--database', 'localhost'], ['--nodes']])(
  'the shop rejects a wrong %s',
  async (...args) => {
    await expect(promisify(execFile)(process.execPath, [START, ...args])).rejects.toMatchObject({
      code: 2,
      stderr: expect.stringMatching(new RegExp(`^.*${args[0]}`)) as string,
    })
  },
)
