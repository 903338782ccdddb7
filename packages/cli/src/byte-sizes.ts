import { sizeAmbiguity, sizeIn } from '@millrace/base'
import { InvalidArgumentError } from 'commander'

/** Reads a size of at least one byte. */
export function parseSize(text: string): number {
  return parseBytes(text, { isRate: false })
}

/** Parses a rate in bytes per second. */
export function parseRate(text: string): number {
  return parseBytes(text, { isRate: true })
}

function parseBytes(text: string, kind: { readonly isRate: boolean }): number {
  const bytes = sizeIn(text, kind)
  if (Number.isSafeInteger(bytes) && bytes > 0) return bytes
  const ambiguity = sizeAmbiguity(text, kind)
  if (ambiguity !== null) throw new InvalidArgumentError(`It ${ambiguity.problem}. ${ambiguity.fix}`)
  throw new InvalidArgumentError('It must be a size such as 50MB, 500kB or 50MiB.')
}
