import { parseArray, parseHstore } from '@millrace/connect'
import { describe, expect, it } from 'vitest'
import {
  parseDateTime,
  intervalMicros,
  intervalText,
  parseEpochMicros,
  readBits,
  readInteger,
  zonedTime,
  zonedTimestamp,
} from '../src/tables/text-values.ts'

const read = <Value>(reader: (bytes: Buffer, start: number, end: number) => Value, text: string): Value =>
  reader(Buffer.from(`..${text}..`), 2, 2 + text.length)

describe("PostgreSQL's text formats", () => {
  it('keep integers exact', () => {
    expect(
      ['0', '-1', '9007199254740991', '9007199254740993', '-9223372036854775808'].map((text) =>
        read(readInteger, text),
      ),
    ).toEqual([0, -1, 9_007_199_254_740_991, 9_007_199_254_740_993n, -9_223_372_036_854_775_808n])
  })

  it('support dates of any century', () => {
    const days = (text: string): number | undefined => parseDateTime(text)?.days
    for (const text of ['1970-01-01', '2000-02-29', '1999-12-31', '1600-03-01', '9999-12-31'])
      expect([text, days(text)]).toEqual([text, Date.parse(`${text}T00:00:00Z`) / 86_400_000])
    expect(days('4713-01-01 BC')).toBe(-2_440_550)
    expect(days('5874897-12-31')).toBe(2_145_042_905)
    expect(parseDateTime('-infinity')).toBeNull()
  })

  it('give timestamps in microseconds', () => {
    expect(parseEpochMicros('1969-12-31 23:59:59.999999')).toBe(-1)
    expect(parseEpochMicros('294276-12-31 23:59:59.999999')).toBe(9_224_318_015_999_999_999n)
    expect(zonedTimestamp('294276-12-31 23:59:59+00', 6)).toBe('+294276-12-31T23:59:59.000000Z')
    expect(zonedTimestamp('2024-02-29 12:34:56+00', 0)).toBe('2024-02-29T12:34:56Z')
    expect(['24:00:00+00', '00:00:00+15:59', '23:59:59.5-15:59'].map(zonedTime)).toEqual([
      '24:00:00Z',
      '08:01:00Z',
      '15:58:59.5Z',
    ])
  })

  it('have intervals with months of average length, or exactly', () => {
    expect(['P1M-1D', 'P178000000Y', 'PT-0.000001S'].map((text) => intervalMicros(text))).toEqual([
      2_543_400_000_000,
      2n ** 63n - 1n,
      -1,
    ])
    expect(intervalText('P-1Y-2M3DT-4H-5M-6.789S')).toBe('P-1Y-2M3DT-4H-5M-6.789S')
    expect(intervalText('PT0S')).toBe('P0Y0M0DT0H0M0S')
    expect(['infinity', '-infinity'].map((text) => intervalMicros(text))).toEqual([2n ** 63n - 1n, -(2n ** 63n)])
    expect(intervalText('-infinity')).toBe('-infinity')
  })

  it('have arrays and pairs with quotes', () => {
    expect(parseArray('{1,NULL,"NULL","a\\"b\\\\","{,}"}')).toEqual(['1', null, 'NULL', 'a"b\\', '{,}'])
    expect(parseArray('[0:1][1:2]={{1,2},{3,4}}')).toEqual(['1', '2', '3', '4'])
    expect(parseArray('{}')).toEqual([])
    expect(parseArray('{(1,1),(0,0);(3,3),(2,2)}', ';')).toEqual(['(1,1),(0,0)', '(3,3),(2,2)'])
    expect([...parseHstore('"a"=>"1", "b"=>NULL, "c\\"=>"=>""')]).toEqual([
      ['a', '1'],
      ['b', null],
      ['c"=>', ''],
    ])
    expect(parseHstore('').size).toBe(0)
    const long = 'x'.repeat(30_000_000)
    expect(parseHstore(`"a"=>"${long}"`).get('a') === long).toBe(true)
  })

  it('give bit strings last bit first', () => {
    expect(['1000000001', '0000', '111111111111'].map((text) => [...read(readBits, text)])).toEqual([
      [1, 2],
      [],
      [255, 15],
    ])
  })
})
