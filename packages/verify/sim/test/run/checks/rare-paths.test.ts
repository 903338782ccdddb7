import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { LOG_MESSAGES } from '../../../src/run/checks/rare-paths.ts'

const packages = fileURLToPath(new URL('../../../../../', import.meta.url))
const source = ['cluster/broker', 'cluster/controller', 'cluster/storage']
  .flatMap((name) =>
    readdirSync(join(packages, name, 'src'), { recursive: true, encoding: 'utf8' })
      .filter((path) => path.endsWith('.ts'))
      .map((path) => readFileSync(join(packages, name, 'src', path), 'utf8')),
  )
  .join('\n')

it.each(Object.entries(LOG_MESSAGES))('the product still logs the message for "%s"', (_path, pattern) => {
  const words = pattern.source.match(/[a-z][a-z ]{7,}/gi) ?? []
  expect(words.length).toBeGreaterThan(0)
  expect(words.filter((text) => !source.includes(text.trim()))).toEqual([])
})
