// The entry point of the SQLite process. The parent finds this file by name, also in an installed package. The file is
// plain JavaScript, so that after the first start everything else can be loaded from Node's compile cache.
import { enableCompileCache, flushCompileCache } from 'node:module'

enableCompileCache()
const { serve } = await import('./engine/program.ts')
// Flush now: Node writes the compile cache on exit, but this process is always killed.
flushCompileCache()
serve()
