import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { portableCrc32c } from '../src/crc.ts'

/** Computes a CRC in a process that sees these CPU flags. */
function crcWith(flags: string): unknown {
  const program = `
    const { readFileSync } = fs
    fs.readFileSync = (path, ...rest) => (path === '/proc/cpuinfo' ? 'flags: ${flags}' : readFileSync(path, ...rest))
    import(${JSON.stringify(import.meta.resolve('../src/crc.ts'))}).then(({ crc32c }) => {
      const crc = crc32c(new Uint8Array(999))
      console.log(JSON.stringify({ crc, isNative: Object.keys(require.cache).some((path) => path.endsWith('.node')) }))
    })`
  return JSON.parse(execFileSync(process.execPath, ['-e', program], { encoding: 'utf8' }))
}

it.runIf(process.platform === 'linux' && process.arch === 'x64')('native code is loaded only with SSE4.2', () => {
  const crc = portableCrc32c(new Uint8Array(999))
  expect(crcWith('sse2 sse4_1 sse4_2')).toEqual({ crc, isNative: true })
  expect(crcWith('sse2 sse4_1')).toEqual({ crc, isNative: false })
})
