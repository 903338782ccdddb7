// Runs one command of the CLI again and again for `npm run bench -- features`, with that command's heap flags. In a new
// process, the start and the JIT's warm-up would hide how the cost of a command grows with its input.
import { createReadStream, createWriteStream, openSync } from 'node:fs'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { finished } from 'node:stream/promises'
import { setFlagsFromString } from 'node:v8'
import { heapFlags } from '../src/heap-flags.ts'

/** The arguments of a command, and the files of its standard input and output. */
interface Request {
  readonly args: readonly string[]
  readonly input: string
  readonly output: string
}

for (const flag of heapFlags(process.argv[2])) setFlagsFromString(flag)
const { runCommandLine } = await import('../src/command-line.ts')
const { withCommandProcess } = await import('../src/command-process.ts')
const NO_TERMINAL = { isTTY: false, columns: 120 }

/** Resolves with the standard error of a command that failed, and otherwise with an empty string. */
async function run({ args, input, output }: Request): Promise<string> {
  const fd = openSync(input, 'r')
  const stdin = Object.assign(createReadStream(input, { fd }), NO_TERMINAL, { fd })
  const stdout = Object.assign(createWriteStream(output), NO_TERMINAL)
  const stderr = Object.assign(new PassThrough(), NO_TERMINAL)
  const errors = text(stderr)
  const exited = Promise.withResolvers<void>()
  const exit = (code: number): never => {
    substitute.exitCode = code
    return exited.resolve() as never
  }
  const substitute = { stdin, stdout, stderr, exitCode: 0, exit, on: () => undefined }
  await Promise.race([
    exited.promise,
    withCommandProcess(substitute, () => runCommandLine(['node', 'millrace', ...args])),
  ])
  stdin.destroy()
  stderr.end()
  await finished(stdout.end())
  // `plan` exits with code 3 if it has found changes.
  return [0, 3].includes(substitute.exitCode) ? '' : `exit code ${substitute.exitCode}: ${await errors}`
}

process.on('message', (request: Request) => void run(request).then((error) => process.send?.(error)))
