/** A bug in Millrace. The node stops, because its state cannot be trusted any more. */
export class BrokenInvariant extends Error {
  override readonly name = 'BrokenInvariant'
}

/**
 * Throws {@link BrokenInvariant} if `condition` is false. Do not use it to check input, because invalid input must
 * produce an error response.
 */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new BrokenInvariant(message)
}

/** Throws {@link BrokenInvariant}. Use it in the default branch of an exhaustive switch. */
export function unreachable(value: never, what: string): never {
  throw new BrokenInvariant(`unexpected ${what}: ${JSON.stringify(value)}`)
}
