// Passes a planted bug's source edits to the process that runs it.

/** A replacement of the text `before`, at position `start` of a source file. */
export interface Edit {
  /** The path below `packages/`. */
  readonly file: string
  readonly start: number
  readonly before: string
  readonly after: string
}

export const PACKAGES = new URL('../../../../', import.meta.url)

/** The environment variable with the edits that `plant.ts` applies, as JSON. */
export const BUG_VARIABLE = 'MILLRACE_PLANTED_BUG'

/** Node arguments that load `plant.ts` before anything else. */
export const PLANT_ARGUMENTS = ['--import', new URL('plant.ts', import.meta.url).href]

/** Applies the edits of one file to its source. */
export function applyEdits(source: string, edits: readonly Edit[]): string {
  let text = source
  for (const { file, start, before, after } of edits.toSorted((a, b) => b.start - a.start)) {
    if (!text.startsWith(before, start))
      throw new Error(`${file} has changed during the search, or two patches overlap`)
    text = text.slice(0, start) + after + text.slice(start + before.length)
  }
  return text
}
