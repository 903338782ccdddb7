// What commands need that must start quickly, and therefore do not load the whole package.
export { namedCommand, optionText } from './commands.ts'
