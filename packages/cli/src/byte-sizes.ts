import { sizeAmbiguity, sizeIn } from '@millrace/base'
import { InvalidArgumentError } from 'commander'

/** Reads a size of at least one byte. */
export function parseSize(text: string): number {
  const bytes = sizeIn(text)
  if (Number.isSafeInteger(bytes) && bytes > 0) return bytes
  const ambiguity = sizeAmbiguity(text)
  if (ambiguity !== null) throw new InvalidArgumentError(`It ${ambiguity.problem}. ${ambiguity.fix}`)
  throw new InvalidArgumentError('It must be a size such as 50MB, 500kB or 50MiB.')
}
