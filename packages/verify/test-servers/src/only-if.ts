/** Returns the options of a test or suite that runs only under a condition. Otherwise `npm test` prints the reason. */
export function onlyIf(canRun: boolean, skipReason: string): { skip?: true; meta?: Record<string, string> } {
  return canRun ? {} : { skip: true, meta: { skipReason } }
}
