import { expect, it } from 'vitest'
import { isUnsafeInteger, parseExactJson, parseJsonNumbers } from '../../src/index.ts'

const WHOLE = ['0', '7', '120', '999999999999999', '9007199254740991', '9007199254740993', '1'.padEnd(30, '0')]
const FRACTIONS = ['', '.0', '.5', '.50', '.000001', '.0000001', '.00000010', '.123456789012345678']
const NUMBERS = ['', '-'].flatMap((sign) =>
  WHOLE.flatMap((whole) =>
    FRACTIONS.flatMap((fraction) => ['', 'e2', 'E-7', 'e+400'].map((power) => sign + whole + fraction + power)),
  ),
)
const PLACES = ['#', ' # ', '[#]', '[1,\n#\t,2]', '{"a": #}', '{"a":{"b":[#],"c":"1.0"}}']

it('writes each number as it was read, wherever it stands', () => {
  const texts = NUMBERS.flatMap((number) => PLACES.map((place) => place.replace('#', number)))
  expect(texts.filter((text) => JSON.stringify(parseExactJson(text)) !== text.replaceAll(/\s/g, ''))).toEqual([])
})

it('finds each integer that a double would round', () => {
  const read = (source: string, value: number) => (isUnsafeInteger(source, value) ? BigInt(source) : value)
  for (const number of NUMBERS) {
    const exact = read(number, Number(number))
    expect(parseJsonNumbers(`[${number}]`, 'long', read)).toEqual([exact])
  }
})

it('returns undefined for invalid JSON', () => {
  expect(['', '{', '1.50x'].map(parseExactJson)).toEqual([undefined, undefined, undefined])
})
