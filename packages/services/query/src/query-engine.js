// The entry point of the process that runs statements. It is found under this name beside the code, also in an installed package. It is JavaScript, so that
// from the second start on Node reads only its compile cache.
import { enableCompileCache, flushCompileCache } from 'node:module'

enableCompileCache()
const { serve } = await import('./engine/program.ts')
// Node writes the cache when a process exits, but this one is always killed.
flushCompileCache()
serve()
