// The entry point of the SQLite process. It is located by this file name, including in an installed package. It is
// plain JavaScript, so that later starts need only Node's compile cache.
import { enableCompileCache, flushCompileCache } from 'node:module'

enableCompileCache()
const { serve } = await import('./engine/program.ts')
// Flush now: Node writes the compile cache on exit, but this process is always killed.
flushCompileCache()
serve()
