import type { Done } from '@millrace/base'

/** A test of one requirement of an interface. `run` rejects if the implementation violates it. */
export interface ContractCase {
  /** The requirement, as a sentence. */
  readonly name: string
  run(): Promise<void>
}

/**
 * The helpers that contract tests need. `until` waits for a condition, and rejects on timeout. In the simulator, it
 * advances the simulation while it waits.
 */
export interface ContractEnv {
  until(condition: () => boolean, what: string): Promise<void>
  /** Removes everything that `make` created. */
  end(): Promise<void>
}

/**
 * Polls the condition every millisecond, at most `limitMs` times. Counting polls instead of elapsed time keeps tests
 * from failing on a busy machine.
 */
export async function untilReal(condition: () => boolean, what: string, limitMs = 10_000): Promise<void> {
  for (let turn = 0; !condition(); turn++) {
    if (turn > limitMs) throw new Error(`waited for ${what} for ${limitMs} turns without success`)
    if (turn < 50) await new Promise((resolve) => setImmediate(resolve))
    else await new Promise((resolve) => setTimeout(resolve, 1))
  }
}

/**
 * Turns a call with a callback into a promise. Rejects with the call's error, or if the callback runs twice or inside
 * the call.
 */
export async function awaitCall<T>(env: ContractEnv, call: (done: Done<T>) => void): Promise<T> {
  let inside = true
  let result: { readonly error: Error | null; readonly value: T } | null = null
  call((error, value) => {
    if (inside) throw new Error('the callback ran inside the call')
    if (result !== null) throw new Error('the callback ran twice')
    result = { error, value }
  })
  inside = false
  await env.until(() => result !== null, 'an answer')
  const { error, value } = result as unknown as { readonly error: Error | null; readonly value: T }
  if (error !== null) throw error
  return value
}

/** For `assert.rejects`: expects an `IoError` with this code. */
export function withCode(code: string): { code: string; name: string } {
  return { code, name: 'IoError' }
}

/** Creates the cases of a contract. Each gets its own environment, which is torn down even after a failure. */
export function contractCases<H extends ContractEnv>(
  make: () => Promise<H>,
  cases: Readonly<Record<string, (env: H) => Promise<void>>>,
): ContractCase[] {
  return Object.entries(cases).map(([name, rule]) => ({
    name,
    run: async () => {
      const env = await make()
      try {
        await rule(env)
      } finally {
        await env.end()
      }
    },
  }))
}
