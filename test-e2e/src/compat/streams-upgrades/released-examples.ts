// Runs the example programs of an earlier release against the current packages, by placing the examples in a directory
// where their imports resolve to those packages.
import { cpSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

export const EXAMPLES = 'packages/sdk/streams/examples'

/**
 * A stub for the language model that one example uses to assign texts to teams. The real model is too large for a test,
 * so the stub just matches two keywords per team.
 */
const MODEL = `const TEAMS = [/invoice|paid/, /parcel|sent/, /broken|lid/]
export const pipeline = async () => async (texts) => ({
  tolist: () => texts.map((text) => TEAMS.map((team) => Number(team.test(text)))),
})`

/** The variables that the manual's code snippets expect to be defined. */
export type Globals = Readonly<Record<string, unknown>>

/** Copies the examples of a release into a directory. */
export function copyExamples(examples: string, directory: string): void {
  cpSync(examples, directory, { recursive: true })
  const model = join(directory, 'node_modules/@huggingface/transformers')
  mkdirSync(model, { recursive: true })
  writeFileSync(join(model, 'package.json'), JSON.stringify({ type: 'module', exports: './index.js' }))
  writeFileSync(join(model, 'index.js'), MODEL)
}

/** Returns the code snippets in a checkout's manual, without their imports. Skips those that quote example files. */
export function manualCode(checkout: string): string[] {
  const pages = globSync(['docs/streams*.md', 'docs/streams/*.md'], { cwd: checkout }).map((page) =>
    readFileSync(join(checkout, page), 'utf8'),
  )
  return pages.flatMap((page) =>
    Array.from(page.matchAll(/^```ts\n(.*?)^```$/gms), ([, code = '']) => code.replace(/^(import .*\n+)+/, '')),
  )
}

/** Concatenates snippets from the manual into a file, and runs it with the given globals. */
export async function runCode(file: string, pieces: readonly string[], globals: Globals): Promise<void> {
  const names = Object.keys(globals).join(', ')
  writeFileSync(file, `export default async ({ ${names} }) => {\n${pieces.join('')}}\n`)
  const loaded = (await import(pathToFileURL(file).href)) as { default: (given: Globals) => Promise<void> }
  await loaded.default(globals)
}
