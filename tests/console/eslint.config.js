// The rules for all JavaScript of the tree. `./dev lint` applies them from the root.
import {createRequire} from 'node:module';

const load = createRequire(new URL('../../build/console/', import.meta.url));
const globals = load('globals');

const MARKUP_SINKS = ['innerHTML', 'outerHTML', 'insertAdjacentHTML', 'srcdoc'];

export default [
  load('@eslint/js').configs.recommended,
  {rules: {
    'array-callback-return': 'error',
    'eqeqeq': ['error', 'smart'],
    'no-eval': 'error',
    'no-implied-eval': 'error',
    'no-new-func': 'error',
    'no-self-compare': 'error',
    'no-throw-literal': 'error',
    'no-unreachable-loop': 'error',
    'no-var': 'error',
    'prefer-const': ['error', {destructuring: 'all'}],
  }},
  {
    files: ['src/**', 'sim/**'],
    languageOptions: {globals: globals.browser},
    rules: {
      'no-alert': 'error',
      'no-restricted-properties': ['error', ...MARKUP_SINKS.map((property) => ({property, message: 'Data must stay text.'}))],
    },
  },
  // The viewer's files are joined into one script, and tsc checks the names that they share.
  {files: ['sim/viewer/**'], languageOptions: {sourceType: 'script'}, rules: {'no-undef': 'off', 'no-unused-vars': ['error', {vars: 'local'}], 'prefer-const': 'off'}},
  {files: ['tests/**'], languageOptions: {globals: globals.node}},
  // Tests pass functions to the page.
  {files: ['tests/console/**'], languageOptions: {globals: globals.browser}},
];
