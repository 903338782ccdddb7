import { runSource } from '@millrace/connect'
import { expect, it } from 'vitest'
import { mysql } from '../src/index.ts'

const SETTINGS = {
  'database.hostname': '127.0.0.1',
  'database.user': 'u',
  'topic.prefix': 't',
  'include.query': 'true',
}

it.each(['column.mask.with.8.chars', 'column.exclude.list', 'column.include.list'])(
  'include.query is refused, because the statements would show what %s hides',
  async (key) => {
    await expect(runSource(mysql, { ...SETTINGS, [key]: 'shop.users.ssn' })).rejects.toThrow('in clear text')
  },
)
