import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { runInThisContext } from 'node:vm'

const DOCS = new URL('../../../../../docs/', import.meta.url)

export interface SnippetContext {
  /** The variables available to the example, including its imports. */
  readonly scope: Readonly<Record<string, unknown>>
  /** Text replacements in the example, such as the name of the test's topic. */
  readonly texts?: Readonly<Record<string, string>>
  /** The example's variables whose values are returned. */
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
