import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, it } from 'vitest'

const directory = fileURLToPath(new URL('.', import.meta.url))
/** A directory in which imports resolve, but which the type checker, linter and test runner ignore. */
const CACHE = join(directory, '../../.cache')

it("the README's program runs under faults and loses nothing", async () => {
  const readme = readFileSync(join(directory, '../../README.md'), 'utf8')
  const program = /```ts\n([\s\S]*?)```/.exec(readme)?.[1] as string
  mkdirSync(CACHE, { recursive: true })
  const scratch = mkdtempSync(join(CACHE, 'readme-'))
  try {
    const file = join(scratch, 'program.ts')
    writeFileSync(file, `${program}\nexport default report\n`)
    const { default: report } = (await import(/* @vite-ignore */ pathToFileURL(file).href)) as {
      default: { violation: unknown; faults: Record<string, number>; counts: { acked: number } }
    }
    expect(report.violation).toBeNull()
    expect(report.counts.acked).toBe(100)
    expect(Object.keys(report.faults).length).toBeGreaterThan(2)
  } finally {
    rmSync(scratch, { recursive: true })
  }
})
