import { errorMessage, MillraceError } from '@millrace/base'

/** An error in a form that can be sent to another process. */
export interface SerializedError {
  readonly message: string
  readonly stack: string | undefined
  /** The fields of a `MillraceError`, or null for any other error. */
  readonly details: Pick<MillraceError, 'code' | 'fix' | 'retriable'> | null
}

/** A call, a notification (whose id is null), or the outcome of a call. */
export type ChannelMessage =
  | { readonly id: number | null; readonly method: string; readonly args: readonly unknown[] }
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly error: SerializedError }

type Args<Method> = Method extends (...args: infer All) => unknown ? All : never
type Result<Method> = Method extends (...args: never) => infer Value ? Awaited<Value> : never

/** The methods of the other side of a channel. Calls and notifications arrive in the order in which they were sent. */
export interface Remote<Methods> {
  call<Name extends keyof Methods & string>(method: Name, ...args: Args<Methods[Name]>): Promise<Result<Methods[Name]>>
  notify<Name extends keyof Methods & string>(method: Name, ...args: Args<Methods[Name]>): void
}

/**
 * One end of the RPC connection between a node and its services. Both ends serve methods and call those of the other.
 */
export class Channel {
  private readonly send: (message: ChannelMessage) => void
  private readonly methods: Record<string, (...args: readonly unknown[]) => unknown> = {}
  private readonly pending = new Map<number, PromiseWithResolvers<unknown>>()
  private nextId = 0
  private closedBy: Error | null = null

  constructor(send: (message: ChannelMessage) => void) {
    this.send = send
  }

  /** Adds methods that the other side can call. */
  serve(methods: object): void {
    Object.assign(this.methods, methods)
  }

  remote<Methods>(): Remote<Methods> {
    return {
      call: (method, ...args) => this.call(method, args) as Promise<never>,
      notify: (method, ...args) => this.post({ id: null, method, args }),
    }
  }

  receive(message: ChannelMessage): void {
    if (this.closedBy !== null) return
    if ('method' in message) {
      const run = (): unknown => this.methods[message.method]?.(...message.args)
      return void (message.id === null ? run() : this.respond(message.id, run))
    }
    const call = this.pending.get(message.id)
    this.pending.delete(message.id)
    if ('error' in message) call?.reject(deserializeError(message.error))
    else call?.resolve(message.result)
  }

  /** Rejects all pending and later calls with this error. */
  close(error: Error): void {
    this.closedBy = error
    for (const call of this.pending.values()) call.reject(error)
    this.pending.clear()
  }

  private call(method: string, args: readonly unknown[]): Promise<unknown> {
    if (this.closedBy !== null) return Promise.reject(this.closedBy)
    const id = this.nextId++
    const call = Promise.withResolvers()
    this.pending.set(id, call)
    this.post({ id, method, args })
    return call.promise
  }

  private async respond(id: number, run: () => unknown): Promise<void> {
    try {
      this.post({ id, result: await run() })
    } catch (error) {
      this.post({ id, error: serializeError(error) })
    }
  }

  private post(message: ChannelMessage): void {
    if (this.closedBy === null) this.send(message)
  }
}

export function serializeError(error: unknown): SerializedError {
  const details =
    error instanceof MillraceError ? { code: error.code, fix: error.fix, retriable: error.retriable } : null
  return { message: errorMessage(error), stack: (error as Error | null)?.stack, details }
}

export function deserializeError({ message, stack, details }: SerializedError): Error {
  if (details === null) return Object.assign(new Error(message), { stack })
  const { code, fix, retriable } = details
  return new MillraceError(code, message, { retriable, ...(fix !== null && { fix }) })
}
