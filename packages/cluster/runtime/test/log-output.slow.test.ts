import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { describe, expect, onTestFinished, test } from 'vitest'

/** Starts a program that logs `count` lines and a fatal error. Resolves when it exits next, with nothing read yet. */
async function logUnread(count: number) {
  const program = `
    import { spawnSync } from 'node:child_process'
    import { processLogger } from ${JSON.stringify(new URL('../src/logger.ts', import.meta.url))}
    const log = processLogger()
    for (let at = 0; at < ${count}; at++) {
      log.info({ at, padding: 'x'.repeat(1000) }, 'line')
      if (at === 0) spawnSync('true', { stdio: 'inherit' })
    }
    log.error({}, 'fatal')
    console.error('not blocked')
    process.stdin.once('data', () => process.exit(1))`
  const child = spawn(process.execPath, ['--no-warnings', '--input-type=module', '-e', program])
  onTestFinished(() => void child.kill('SIGKILL'))
  expect(String(await once(child.stderr, 'data'))).toBe('not blocked\n')
  child.stdin.write('exit')
  return child
}

describe.skipIf(process.platform === 'win32')('a process whose output is not read', () => {
  test.each([800, 5_000])('goes on, and in the end prints or counts each of %i lines', async (count) => {
    const output = await text((await logUnread(count)).stdout)
    const lines = output
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line))
    const printed = lines.flatMap(({ at }) => at ?? [])
    const dropped = lines.find(({ level }) => level === 'warn')?.lines ?? 0
    expect([printed.length + dropped, dropped > 0]).toEqual([count, count > 1_000])
    expect(printed).toEqual(printed.toSorted((a, b) => a - b))
    expect(lines[printed.length]).toMatchObject({ event: 'fatal' })
  })

  test('can still exit', async () => {
    expect(await once(await logUnread(5_000), 'exit')).toEqual([1, null])
  })
})
