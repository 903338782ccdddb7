import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'

/** Prints the number of threads at the exit. Node starts its thread pool at its first use. */
const PROGRAM = `
  import { readdirSync, stat, writeSync } from 'node:fs'
  process.on('exit', () => {
    stat('/', () => {})
    writeSync(1, '\\n' + readdirSync('/proc/self/task').length)
  })`

function countThreads(command: string, size?: string): number {
  const preload = `--import=data:text/javascript,${encodeURIComponent(PROGRAM)}`
  const main = `${import.meta.dirname}/../../src/main.js`
  const env = { ...process.env, UV_THREADPOOL_SIZE: size }
  const output = execFileSync(process.execPath, [preload, main, command, '--help'], { encoding: 'utf8', env })
  return Number(output.split('\n').at(-1))
}

it.runIf(process.platform === 'linux')('a server has 54 I/O threads, unless UV_THREADPOOL_SIZE is set', () => {
  const others = countThreads('server', '1') - 1
  expect([countThreads('server'), countThreads('server', '80')]).toEqual([others + 54, others + 80])
})
