// Compares this package's declarations with those of the installed KafkaJS, by compiling a generated check for each
// name.
import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

const ROOT = join(import.meta.dirname, '../../../../..')
export const ORIGINAL: string = createRequire(import.meta.url).resolve('kafkajs/types/index.d.ts')

/** Matches declarations with or without `export`, because a declaration file exports both. */
const DECLARATION = /^(?:export )?(type|interface|class|enum|const|var) (\w+)(<\w+(?:, \w+)?>)?/gm
const TYPE_ARGUMENTS: Readonly<Record<string, string>> = {
  SASLMechanismOptions: "<'plain'>",
  Without: '<{ a: 1 }, { b: 2 }>',
  XOR: '<{ a: 1 }, { b: 2 }>',
}

// A plain assignability check does not notice a missing optional property, an added `readonly` or a narrower method
// parameter. To catch these, the `Paths` type lists every property path that a program can read, omit or assign, down
// to a fixed depth.
const PRELUDE = `
import type * as ours from 'kafkajs'
import type * as theirs from 'original'
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
type Field<T, K extends keyof T & string, Depth extends unknown[]> =
  | \`.\${K}\${Paths<T[K], Depth>}\`
  | ({} extends Pick<T, K> ? \`.\${K} is optional\` : never)
  | (Same<Pick<T, K>, Readonly<Pick<T, K>>> extends true ? never : \`.\${K} is writable\`)
type Paths<T, Depth extends unknown[] = [1, 1, 1, 1]> = '' | (
  Depth extends [1, ...infer Rest]
    ? 0 extends 1 & T ? ' is any'
    : T extends Buffer | RegExp | NodeJS.EventEmitter ? never
    : T extends Promise<infer Item> | (infer Item)[] ? Paths<Item, Depth>
    : T extends (...args: infer Args) => infer Result ? \`(\${Paths<Args[0], Rest>})\` | \`()\${Paths<Result, Rest>}\` | ([] extends Args ? ' needs no argument' : never)
    : T extends object ? { [K in keyof T & string]: K extends 'native' | 'health' | 'ssl' ? K : Field<T, K, Rest> }[keyof T & string]
    : never
    : never)
type Assignable<From extends To, To> = [From, To]
`

/** Generates the type checks, one per line, so that a compiler error can quote the failing check. */
function checks(): string[] {
  return [...readFileSync(ORIGINAL, 'utf8').matchAll(DECLARATION)].flatMap(([, kind, name = '', parameters]) => {
    const type = name + (parameters === undefined ? '' : (TYPE_ARGUMENTS[name] ?? '<{ a: 1 }>'))
    const value = `Assignable<typeof ours.${name}, typeof theirs.${name}>`
    if (kind === 'const' || kind === 'var') return [value]
    return [
      `Assignable<ours.${type}, theirs.${type}>`,
      // KafkaJS's error classes need not be assignable to ours, which declare extra fields. The extra fields are
      // harmless, because applications create errors only through the constructors.
      ...(kind === 'class' && name !== 'Kafka' ? [] : [`Assignable<theirs.${type}, ours.${type}>`]),
      `Assignable<Exclude<Paths<theirs.${type}>, Paths<ours.${type}>>, never>`,
      ...(kind === 'class' ? [value] : []),
      ...(kind === 'enum' ? [`Assignable<typeof ours.${name}, Omit<typeof theirs.${name}, number>>`] : []),
    ]
  })
}

/**
 * Compiles the checks and the sample programs, with imports of `kafkajs` resolved to the file `entry`. Returns the
 * compiler's errors.
 */
export async function typeErrors(entry: string): Promise<string> {
  const isSource = !/\.d\.c?ts$/.test(entry)
  const lines = [...PRELUDE.split('\n'), ...checks().map((check, at) => `export type Check${at} = ${check}`)]
  const config = {
    // Skip the enum sample when checking the source, because only the generated declarations have enums.
    ...(isSource && { extends: join(ROOT, 'tsconfig.base.json'), exclude: ['enums.ts'] }),
    compilerOptions: {
      strict: true,
      noEmit: true,
      module: 'nodenext',
      types: ['node'],
      typeRoots: [join(ROOT, 'node_modules/@types')],
      paths: { kafkajs: [entry], original: [ORIGINAL] },
    },
  }
  const project = mkdtempSync(join(tmpdir(), 'millrace-kafkajs-types-'))
  try {
    cpSync(join(import.meta.dirname, 'programs'), project, { recursive: true })
    writeFileSync(join(project, 'names.ts'), lines.join('\n'))
    writeFileSync(join(project, 'package.json'), JSON.stringify({ type: isSource ? 'module' : 'commonjs' }))
    writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(config))
    const args = [join(ROOT, 'node_modules/typescript/bin/tsc'), '--checkers', '1']
    await promisify(execFile)(process.execPath, args, { cwd: project })
    return ''
  } catch (error) {
    const output = (error as { readonly stdout?: string }).stdout || String(error)
    return output.replaceAll(/^names\.ts\((\d+),\d+\)/gm, (_, line: string) => lines[Number(line) - 1] ?? '')
  } finally {
    rmSync(project, { recursive: true, force: true })
  }
}
