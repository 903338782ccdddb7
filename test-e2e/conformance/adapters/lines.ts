// Receives commands and sends results, for adapters that run in Node.
import { createInterface } from 'node:readline'
import type { Answer, Arguments, OperationName } from '../core/operations.ts'
import type { Login } from '../core/secured-cluster.ts'

/** The operations of an adapter. Missing ones fail with an error. */
export type Handlers = {
  readonly [O in OperationName]?: (args: Arguments<O>) => Promise<Answer<O>>
} & {
  /** Closes all consumers and connections. */
  readonly close: () => Promise<void>
}

type Command = { readonly id: number; readonly operation: OperationName } & Record<string, unknown>

/** Executes the commands from standard input until it ends. Commands may run at the same time. */
export function serve(handlers: Handlers): void {
  const lines = createInterface({ input: process.stdin })
  lines.on('line', (line) => void answer(handlers, JSON.parse(line) as Command))
  lines.on('close', () => {
    void handlers.close().finally(() => process.exit(0))
  })
}

async function answer(handlers: Handlers, command: Command): Promise<void> {
  const { id, operation, ...args } = command
  const handler = handlers[operation] as ((args: object) => Promise<unknown>) | undefined
  try {
    if (handler === undefined) throw new Error(`this client does not support ${operation}`)
    const result = (await handler(args)) ?? {}
    process.stdout.write(`${JSON.stringify({ id, result }, plainNumbers)}\n`)
  } catch (error) {
    process.stdout.write(`${JSON.stringify({ id, error: describe(error) })}\n`)
  }
}

function plainNumbers(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? Number(value) : value
}

interface ErrorFields {
  readonly cause?: unknown
  readonly errors?: readonly unknown[]
  readonly partitions?: readonly { readonly error?: unknown }[]
  readonly type?: string
}

/** Formats an error with its causes and nested errors, where client libraries put the broker's error. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return JSON.stringify(error)
  const { cause, errors = [], partitions = [], type } = error as ErrorFields
  const inner = [...errors, ...partitions.map((each) => each.error), cause].filter((part) => part !== undefined)
  return [type, error.message, ...inner.map(describe)].filter((part) => part !== undefined).join(': ')
}

/** How the client must authenticate; null if it connects in plain text. */
export function loginGiven(): Login | null {
  const text = process.env['CONFORMANCE_LOGIN']
  return text === undefined ? null : (JSON.parse(text) as Login)
}

export function bytesOf(text: string | null): Buffer | null {
  return text === null ? null : Buffer.from(text, 'base64')
}

export function textOf(bytes: Buffer | Uint8Array | null | undefined): string | null {
  return bytes === null || bytes === undefined ? null : Buffer.from(bytes).toString('base64')
}

/** Waits until `done` returns true, but at most for the given time. */
export async function within(timeoutMs: number, done: () => boolean): Promise<void> {
  const deadline = Date.now() + timeoutMs
  while (!done() && Date.now() < deadline) await new Promise((resolve) => setTimeout(resolve, 10))
}
