import type { Patch } from './bug.ts'

/** Applies the patches to the source of one file. Throws if the text of a patch does not occur exactly once, because the product has changed. */
export function patched(source: string, patches: readonly Patch[]): string {
  return patches.reduce((text, { file, find, replace }) => {
    const [before, after, ...more] = text.split(find)
    if (before === undefined || after === undefined || more.length > 0)
      throw new Error(`a planted bug does not apply any more: this text must occur exactly once in ${file}: ${find}`)
    return before + replace + after
  }, source)
}
