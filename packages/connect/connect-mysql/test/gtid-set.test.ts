import { expect, it } from 'vitest'
import { MariaDbGtidSet, MySqlGtidSet } from '../src/binlog/gtid-set.ts'
import { recorded } from './recorded.ts'

const A = '3e11fa47-71ca-11e1-9e33-c80aa9429562'
const B = '944e6792-fddc-11f1-911f-02fc00000001'

it('adds transactions to ranges', () => {
  const set = new MySqlGtidSet(`${B}:1-3:7,\n${A}:1`)
  for (const number of [4, 9, 8, 5, 6, 4]) set.add(`${B}:${number}`)
  set.add(`${A}:blue:5`)
  expect(String(set)).toBe(`${A}:1,${A}:blue:5,${B}:1-9`)
})

it('knows which transactions it has', () => {
  const set = new MySqlGtidSet(`${A}:1-10:20-30`)
  expect(set.hasAll(new MySqlGtidSet(`${A}:2-3:21`))).toBe(true)
  expect(set.hasAll(new MySqlGtidSet(`${A}:9-11`))).toBe(false)
  expect(set.hasAll(new MySqlGtidSet(`${B}:1`))).toBe(false)
  expect(set.hasAll(new MySqlGtidSet(''))).toBe(true)
})

it('keeps the last transaction of each domain of MariaDB', () => {
  const set = new MariaDbGtidSet('0-1-270,1-2-14')
  set.add('0-3-271')
  expect(String(set)).toBe('0-3-271,1-2-14')
  expect(set.hasAll(new MariaDbGtidSet('0-1-271'))).toBe(true)
  expect(set.hasAll(new MariaDbGtidSet('2-1-1'))).toBe(false)
})

it('is written as the server writes it', () => {
  const PREVIOUS_GTIDS = 35
  const event = recorded('mysql-9').find((bytes) => bytes[4] === PREVIOUS_GTIDS)
  const set = new MySqlGtidSet(`${B}:1-846,${B}:blue:1`)
  expect(set.toBytes().toString('hex')).toBe(event?.subarray(19, -4).toString('hex'))
})
