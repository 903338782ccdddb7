import { readFileSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'

function poolSizeBeforeImport(command: string, env: NodeJS.ProcessEnv = {}): string | undefined {
  const launcher = readFileSync(new URL('../../../../scripts/launcher.cjs', import.meta.url), 'utf8')
  const code = `${launcher.split('void import')[0]}}`
  // Stub `require`. The launcher uses it only for the version check, where null means "supported".
  runInNewContext(code, {
    require: () => () => null,
    process: { versions: process.versions, argv: ['node', 'millrace', command], env },
  })
  return env['UV_THREADPOOL_SIZE']
}

it('the installed command sizes the thread pool of a server as `main.js` does, before it loads a module', () => {
  const main = readFileSync(new URL('../../src/main.js', import.meta.url), 'utf8')
  expect(main).toContain(`['UV_THREADPOOL_SIZE'] ??= '${poolSizeBeforeImport('server')}'`)
  expect(poolSizeBeforeImport('server', { UV_THREADPOOL_SIZE: '80' })).toBe('80')
  expect(poolSizeBeforeImport('topic')).toBeUndefined()
})

it('`millrace dev` passes the same size to its node processes', () => {
  const processes = readFileSync(new URL('../../src/dev/processes.ts', import.meta.url), 'utf8')
  expect(processes).toContain(`UV_THREADPOOL_SIZE: '${poolSizeBeforeImport('server')}'`)
})
