import { readFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { runInThisContext } from 'node:vm'

const page = readFileSync(new URL('../../../../../docs/client.md', import.meta.url), 'utf8')

export interface SnippetPlace {
  /** What the example uses, also what it imports. */
  readonly scope: Readonly<Record<string, unknown>>
  /** Other texts for some of the example, so that it reads a topic of the test. */
  readonly texts?: Readonly<Record<string, string>>
  /** Names of the example whose values are returned. */
  readonly results?: readonly string[]
}

/** Runs the first example of a section of docs/client.md. */
export async function runSnippet(section: string, { scope, texts = {}, results = [] }: SnippetPlace): Promise<unknown> {
  const example = page.split(`\n## ${section}\n`)[1]?.match(/```ts\n(.*?)```/s)?.[1]
  if (example === undefined) throw new Error(`docs/client.md has no example in the section "${section}"`)
  let source = example.replaceAll(/^import .*$/gm, '')
  for (const [text, other] of Object.entries(texts)) source = source.replaceAll(`'${text}'`, `'${other}'`)
  const program = `async ({ ${Object.keys(scope).join()} }) => {\n${source}\nreturn { ${results.join()} }\n}`
  const run = runInThisContext(`(${stripTypeScriptTypes(program)})`) as (given: typeof scope) => Promise<unknown>
  return run(scope)
}
