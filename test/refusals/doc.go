// Package refusals holds a table of kuberelay's own refusals against what real kubectl and Helm
// print. A slow test checks that the table is complete, and make suite NAME=clients runs the programs.
package refusals
