import { fileURLToPath } from 'node:url'

/** The environment variable with the name of the bug that `plant.ts` plants. */
export const BUG_VARIABLE = 'MILLRACE_PLANTED_BUG'

/** Node arguments that load `plant.ts` before anything else. */
export function plantArguments(): string[] {
  return ['--import', fileURLToPath(new URL('plant.ts', import.meta.url))]
}
