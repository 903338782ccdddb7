import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { runInThisContext } from 'node:vm'

const DOCS = new URL('../../../../../docs/', import.meta.url)

export interface SnippetContext {
  /** What the example uses, also what it imports. */
  readonly scope: Readonly<Record<string, unknown>>
  /** Other texts for some of the example, so that it reads a topic of the test. */
  readonly texts?: Readonly<Record<string, string>>
  /** Names of the example whose values are returned. */
  readonly results?: readonly string[]
}

/** Runs the first example under a heading of a page of the manual. */
export async function runSnippet(page: string, heading: string, context: SnippetContext): Promise<unknown> {
  const { scope, texts = {}, results = [] } = context
  const section = readFileSync(new URL(`${page}.md`, DOCS), 'utf8').split(`## ${heading}\n`)[1]
  const example = section?.match(/```ts\n(.*?)```/s)?.[1]
  if (example === undefined) throw new Error(`docs/${page}.md has no example under the heading "${heading}"`)
  let source = example.replaceAll(/^import .*$/gm, '')
  for (const [text, other] of Object.entries(texts)) source = source.replaceAll(`'${text}'`, `'${other}'`)
  const program = `async ({ ${Object.keys(scope).join()} }) => {\n${source}\nreturn { ${results.join()} }\n}`
  const run = runInThisContext(`(${stripTypeScriptTypes(program)})`) as (given: typeof scope) => Promise<unknown>
  return run(scope)
}
