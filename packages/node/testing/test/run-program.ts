import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'

const require = createRequire(import.meta.url)

/** Returns the environment without the variables of the enclosing test runner, which would force colored output. */
export function outerEnvironment(): NodeJS.ProcessEnv {
  const isOurs = (name: string): boolean => /^(VITEST|JEST|TEST$|NODE_ENV$|NODE_OPTIONS$|FORCE_COLOR$)/.test(name)
  const outer = Object.entries(process.env).filter(([name]) => !isOurs(name))
  return { ...Object.fromEntries(outer), NO_COLOR: '1' }
}

/** Runs a Node program in a directory. Resolves when it exits by itself. */
export async function runProgram(
  directory: string,
  args: readonly string[],
): Promise<{ readonly code: number | null; readonly output: string }> {
  const child = spawn(process.execPath, args, { cwd: directory, env: outerEnvironment() })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const [code] = (await once(child, 'close')) as [number | null]
  return { code, output }
}

/** Resolves the path of a program inside an npm package. */
export function programOf(name: string, path: string): string {
  return join(dirname(require.resolve(`${name}/package.json`)), path)
}
