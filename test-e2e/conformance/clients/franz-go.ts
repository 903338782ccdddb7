import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ProcessAdapter } from '../core/adapter.ts'
import type { ClientSpec } from '../core/client.ts'
import { cached, has, HERE, step } from '../core/install.ts'

const SOURCES = join(HERE, 'adapters', 'go')

export const franzGo: ClientSpec = {
  name: 'franz-go',
  version: '1.22.4',
  limitations: {},
  unsupported: {},
  shareGroups: 'only',
  install: async () => {
    if (!(await has('go', 'version'))) return 'go is not installed'
    const contents = ['go.mod', 'main.go'].map((file) => readFileSync(join(SOURCES, file), 'utf8')).join('\n')
    const directory = await cached('franz-go', contents, (directory) =>
      step('go', ['build', '-C', SOURCES, '-buildvcs=false', '-o', join(directory, 'adapter')]),
    )
    return { start: (bootstrap) => new ProcessAdapter({ command: join(directory, 'adapter'), args: [] }, bootstrap) }
  },
}
